// Writes files into an inventory, if it stays valid.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/config/inventory.h"

namespace cctl::cli {

using NewFiles = std::map<std::string, std::string>;  // by path in the inventory

// The inventory as it would be with them. Invalid services are skipped, because the files that
// they lack may be about to be written again.
[[nodiscard]] Result<Inventory> loadClusterWith(const std::string& dir, const NewFiles& files);

// Skips those that have this content already, and returns the paths of the others. kBadInput, and
// nothing is written, if the inventory would be invalid. Only the user can read those below
// "secrets/".
[[nodiscard]] Result<std::vector<std::string>> writeNewFiles(const std::string& dir,
                                                             const NewFiles& files, bool dry_run);

}  // namespace cctl::cli

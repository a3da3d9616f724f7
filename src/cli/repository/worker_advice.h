// How a manifest gets the workers that were added to the Procfile after `init`.
#pragma once

#include <string>
#include <vector>

#include "cli/repository/repository_files.h"
#include "model/config/inventory.h"

namespace cctl::cli {

// The lines to add, and the commands that follow. Empty if none of the Procfile's `unused` lines
// is a new process.
std::string adviseOnNewWorkers(const RepositoryFiles& files, const Inventory& inventory,
                               const ServiceName& application, std::vector<std::string> unused);

}  // namespace cctl::cli

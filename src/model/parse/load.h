// The inventory directory → Inventory, or everything that is wrong with it.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "model/config/inventory.h"
#include "model/core/problem.h"
#include "model/parse/file_source.h"

namespace cctl {

struct LoadedInventory {
  std::optional<Inventory> inventory;  // only when there are no problems
  // When all problems are of services and templates: the hosts, and the services that are in order.
  // For commands that only look, which are wanted most when something is wrong.
  std::optional<Inventory> usable;
  std::vector<Problem> problems;  // sorted; each one is fatal
  std::vector<Problem> warnings;

  bool ok() const { return inventory.has_value(); }
};

// Reads DIR/cluster.yaml (or .yml, .json), DIR/services/*.{yaml,yml,json} and DIR/templates/*,
// and the same of each directory that cluster.yaml extends. Applies `overrides`, then checks each
// by itself and all together, templates and names in them included. Never throws.
LoadedInventory loadInventory(const FileSource& files, const std::string& dir);

// The same as one value: kBadInput with one line for each problem.
[[nodiscard]] Result<Inventory> loadInventoryOrError(const FileSource& files,
                                                     const std::string& dir,
                                                     std::vector<Problem>* warnings = nullptr);

}  // namespace cctl

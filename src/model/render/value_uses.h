// The secrets and the variables of cluster.yaml that a process's own programs get. Pure.
#pragma once

#include <map>
#include <set>
#include <string>

#include "model/config/inventory.h"

namespace cctl {

// Such as "secret.TOKEN", "vars.db" and "vars.db.replicas.*.host".
using ValueNames = std::set<std::string>;

struct ValueUses {
  ValueNames names{};  // also those that the inventory does not define
  std::map<std::string, std::set<std::string>>
      variables{};  // their used parts on all hosts, as JSON
};

// Hooks and hidden sections count. Backups and routes do not, because no program of the release
// gets their values.
ValueUses valuesUsedBy(const Inventory& inventory, Manifest manifest);

}  // namespace cctl

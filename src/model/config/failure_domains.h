// Hosts that can fail together, because they share the value of a label: `rack`, `zone`, or one
// that a service spreads over.
#pragma once

#include <string>
#include <vector>

#include "model/config/inventory.h"

namespace cctl {

// Three hosts that share as few domains as possible, or one of fewer than three. Earlier hosts win.
std::vector<HostName> defaultRegistryHosts(const Inventory& inventory);

// A domain such as "rack a" without which these members have no majority, although other members
// could have one. Empty if there is none.
std::string findDomainOfQuorum(const Inventory& inventory, const std::vector<HostName>& members);

}  // namespace cctl

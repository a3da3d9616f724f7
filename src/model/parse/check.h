// What can be judged only with the whole inventory at hand.
#pragma once

#include "model/config/inventory.h"
#include "model/core/problem.h"

namespace cctl {

// Names of groups, hosts, labels, services, templates and secrets; cycles; fixed ports that two
// services want on one host; every name in every template and command, for each kind of host that
// the service may run on. Unless all services could be read without a problem, nobody can tell
// whether what cluster.yaml says of them is right.
void checkInventory(const Inventory& inventory, bool services_read, Problems& problems,
                    Problems& warnings);

// The same for services that a team has added to a valid inventory. It reports nothing about the
// others.
void checkAddedServices(const Inventory& inventory, const std::set<ServiceName>& added,
                        Problems& problems);

// What can be checked in a team's own inventory, which lacks the hosts and the other services.
void checkTeamInventory(const Inventory& inventory, Problems& problems, Problems& warnings);

}  // namespace cctl

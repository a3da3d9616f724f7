// Decides what `retire`, `apply` and `unbootstrap` must withdraw and remove.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "model/plan/plan.h"
#include "ops/plan/snapshot.h"

namespace cctl::ops {

// The hosts of the inventory on which the registry places, publishes or suspects an instance.
std::vector<HostName> hostsWithInstances(const Inventory& inventory, const Snapshot& snapshot);

// Withdraws, drains and removes every instance that the snapshot shows.
Plan planRemoval(const Snapshot& snapshot, Millis drain);

// The services with an endpoint on one of the hosts.
std::set<ServiceName> servicesPublishedOn(const std::map<ServiceName, ServiceEndpoints>& all,
                                          const std::set<HostName>& hosts);

}  // namespace cctl::ops

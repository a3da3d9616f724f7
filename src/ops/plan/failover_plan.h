// Decides which instances fail over, and to which hosts.
#pragma once

#include "model/plan/move.h"
#include "ops/plan/snapshot.h"

namespace cctl::ops {

// The instances that are placed on `down` hosts, except those that an operator stopped.
Placement findLostInstances(const ServiceName& service, const Desired& desired,
                            const std::set<HostName>& down);

struct FailoverTargets {
  std::vector<Move> moves;
  Placement stuck;  // no open host of the service's place can take them
};

// `closed` hosts get nothing.
FailoverTargets chooseFailoverTargets(const Inventory& inventory, const Manifest& manifest,
                                      const Placement& placement, const Placement& lost,
                                      const std::set<HostName>& closed, const HostLoad& load);

}  // namespace cctl::ops

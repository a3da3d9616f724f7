// The master's picture of the cluster, made from one look by a command.
#pragma once

#include "ops/queries/status_feed.h"
#include "serve/core/capacity.h"
#include "serve/core/problems.h"

namespace cctl::serve {

struct Observation {
  const Inventory& inventory;
  const std::map<HostName, Result<ops::HostReport>>& reports;  // other hosts were not asked
  const ops::WantedView& wanted;
  const Target* only = nullptr;  // the services that the hosts were asked about
  MemberFaults unusable_members{};
  std::vector<AlertView> alerts{};
};

ClusterProblems problemsOf(const Observation& seen);
// Of all services, whatever `only` says.
Capacity capacityOf(const Observation& seen);

}  // namespace cctl::serve

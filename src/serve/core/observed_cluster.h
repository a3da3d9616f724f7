// The master's picture of the cluster, made from one look by a command.
#pragma once

#include "ops/queries/status_feed.h"
#include "serve/core/capacity.h"
#include "serve/core/problems.h"

namespace cctl::serve {

// What only the look at a whole cluster asks for, because it takes further requests.
struct ClusterChecks {
  std::vector<Expiry> token_expiries{};
  std::set<ServiceName> newer_on_hosts{};
};
// A check that fails finds nothing; the missing quorum or host is a problem of its own.
ClusterChecks runClusterChecks(ops::Operation& operation,
                               const std::map<HostName, Result<ops::HostReport>>& reports);

struct Observation {
  const Inventory& inventory;
  const std::map<HostName, Result<ops::HostReport>>& reports;  // other hosts were not asked
  const ops::WantedView& wanted;
  const Target* only = nullptr;  // the services that the hosts were asked about
  MemberFaults unusable_members{};
  std::vector<AlertView> alerts{};
  ClusterChecks checks{};
};

ClusterProblems problemsOf(const Observation& seen);
// Of all services, whatever `only` says.
Capacity capacityOf(const Observation& seen);

}  // namespace cctl::serve

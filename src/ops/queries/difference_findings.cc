#include "ops/queries/difference_findings.h"

#include "ops/core/observe.h"
#include "ops/plan/differences.h"

namespace cctl::ops {

std::vector<Finding> findDifferenceTroubles(Operation& operation,
                                            const std::vector<HostName>& hosts) {
  std::vector<Finding> findings;
  const auto snapshots = observeCluster(operation, connectedOf(operation.fleet, hosts));
  if (!snapshots) return findings;
  for (const auto& [service, snapshot] : *snapshots)
    for (const StateDifference& one : findDifferences(snapshot, nullptr)) {
      // A finding without a host is about the registry, so the service's first host stands in.
      const auto& placement = snapshot.desired.placement;
      const HostName host =
          one.host.empty() && !placement.empty() ? HostName(placement.begin()->second) : one.host;
      if (!one.problem.empty() && snapshot.hosts.contains(host))
        findings.push_back(
            {host, Trouble::kDifference, Level::kWarning, one.problem, {one.subject()}});
    }
  return findings;
}

}  // namespace cctl::ops

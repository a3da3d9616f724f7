#include "ops/engine/recording.h"

#include <algorithm>

#include "ops/core/observe.h"
#include "ops/plan/repair_plan.h"

namespace cctl::ops {

// Endpoints first: once the desired state is written, the difference is no longer visible.
Result<void> recordRepairs(Operation& operation, Publisher publisher, const Snapshot& snapshot,
                           const std::vector<StateDifference>& differences) {
  if (std::any_of(differences.begin(), differences.end(),
                  [](const auto& one) { return one.endpoint || one.withdraws; }))
    CCTL_CHECK(
        publisher.write([&](std::vector<Endpoint>& all) { repairEndpoints(differences, all); }));
  if (std::all_of(differences.begin(), differences.end(), [](const auto& one) {
        return one.kind == Wrong::kUnpublished || one.kind == Wrong::kStaleLock;
      }))
    return {};
  std::set<HostName> answered;
  for (const auto& [host, state] : snapshot.hosts) answered.insert(host);
  CCTL_CHECK(recordEdit(operation, snapshot.service, recordDifferences(differences, answered)));
  return {};
}

Result<void> recordObserved(Operation& operation, const Publisher& publisher,
                            const ServiceName& service, const std::vector<HostName>& hosts) {
  CCTL_TRY(const Snapshot snapshot, observeService(operation, service, hosts));
  const std::vector<StateDifference> due =
      dueRepairs(findDifferences(snapshot, nullptr),
                 {{Wrong::kUnrecordedStop, Wrong::kUnrecordedStart, Wrong::kUnpublished}});
  CCTL_CHECK(recordRepairs(operation, publisher, snapshot, due));
  for (const StateDifference& one : due)
    operation.events.warning("", "taken over: " + one.repaired);
  return {};
}

}  // namespace cctl::ops

#include "ops/commands/withdraw.h"

#include <algorithm>

#include "ops/core/host_settings.h"
#include "ops/engine/dependants.h"
#include "ops/engine/drain_connections.h"
#include "ops/engine/executor.h"
#include "ops/engine/sync.h"
#include "ops/plan/removal.h"

namespace cctl::ops {
namespace {

// One service's endpoints on the hosts that leave.
struct Withdrawal {
  Manifest manifest;
  std::vector<OldGeneration> leaving{};
  Progress progress{};
};

Execution executionOf(Operation& operation, const Change& change, const Withdrawal& one) {
  return {operation,
          change.lease(one.manifest.service),
          {&operation.inventory(), &one.manifest},
          bestEffort()};
}

// The services drain side by side.
Result<void> withdrawAndDrain(Operation& operation, const Change& change,
                              const std::set<HostName>& hosts, std::vector<Withdrawal>& all) {
  std::vector<OldGeneration> leaving;
  DrainTime time;
  for (Withdrawal& one : all) {
    CCTL_TRY(const ServiceEndpoints published,
             readEndpoints(operation.registers, one.manifest.service));
    WithdrawStep step;
    for (const Endpoint& endpoint : published.endpoints) {
      if (!hosts.contains(endpoint.host)) continue;
      step.items.push_back(endpoint.instance);
      leaving.push_back(one.leaving.emplace_back(OldGeneration{endpoint.instance, endpoint.host}));
    }
    one.progress = execute(executionOf(operation, change, one), planOf({step}));
    if (one.progress.error) return fail(*one.progress.error);
    time = {std::max(time.least, one.manifest.upgrade.min_drain),
            std::max(time.most, one.manifest.upgrade.drain)};
  }
  for (const Withdrawal& one : all) awaitViews(operation, one.manifest.service);
  operation.reached("drain");
  return drainConnections(operation, leaving, time, operation.cancel);
}

Result<void> publishRemaining(Operation& operation, const Change& change,
                              const std::set<HostName>& cleared, Withdrawal& one) {
  std::set<InstanceId> remaining;
  for (const OldGeneration& old : one.leaving)
    if (!cleared.contains(old.host)) remaining.insert(old.id);
  executeUndo(executionOf(operation, change, one), planUndoAlone(one.progress, remaining),
              one.progress);
  if (one.progress.results.undo_errors.empty()) return {};
  return fail(one.progress.results.undo_errors.front());
}

}  // namespace

Result<Propagation> withdrawFrom(Operation& operation, const std::set<HostName>& hosts,
                                 Millis lock_wait,
                                 const std::function<std::set<HostName>()>& take_off) {
  operation.fleet.begin(operation.inventory().registry_hosts, Need::kShim);
  CCTL_TRY(const auto published, readAllEndpoints(operation.registers));
  const ChangeRequest request{"unbootstrap", servicesPublishedOn(published, hosts), lock_wait, ""};
  if (request.services.empty()) return Propagation();
  std::vector<Withdrawal> all;
  for (const ServiceName& service : request.services)
    all.push_back({manifestOrStandIn(operation.inventory(), service)});
  std::set<HostName> cleared;
  const auto work = [&](Change& change) -> Result<ChangeEnd> {
    const Result<void> withdrawn = withdrawAndDrain(operation, change, hosts, all);
    if (withdrawn) cleared = take_off();
    for (Withdrawal& one : all) CCTL_CHECK(publishRemaining(operation, change, cleared, one));
    CCTL_CHECK(withdrawn);
    const bool is_whole = std::includes(cleared.begin(), cleared.end(), hosts.begin(), hosts.end());
    return is_whole ? ChangeEnd() : ChangeEnd{Ending::kPartial, "not every host was cleared"};
  };
  operation.fleet.begin(allHosts(operation.inventory()), Need::kShim);
  operation.reached("lock");
  CCTL_TRY(Propagation propagation, runChange(operation, request, work));
  std::erase_if(propagation.missed, [&](const auto& one) { return cleared.contains(one.first); });
  return propagation;
}

}  // namespace cctl::ops

#include "ops/commands/withdraw.h"

#include <algorithm>
#include <deque>

#include "ops/change/finish.h"
#include "ops/core/observe.h"
#include "ops/engine/executor.h"
#include "ops/plan/pre_stops.h"
#include "ops/rendering/deployed.h"

namespace cctl::ops {
namespace {

// One service's endpoints on the hosts that leave.
struct Withdrawal {
  Execution run;
  Placement leaving;
  Plan drain{};
  Progress progress{};
};

// The services are withdrawn one after the other, and drain side by side.
Result<void> withdrawAndDrain(Operation& operation, const Change& change,
                              const std::set<ServiceName>& services,
                              const std::set<HostName>& hosts, std::deque<Withdrawal>& all) {
  for (const ServiceName& service : services) {
    CCTL_TRY(const ServiceEndpoints published, readEndpoints(operation.registers, service));
    Intent intent{Action::kWithdraw, plainSetting(operation, service)};
    for (const Endpoint& one : published.endpoints)
      if (hosts.contains(one.host)) intent.instances.push_back({one.instance, one.host});
    const std::vector<Step> steps = planChange({}, intent).waves.front().steps;
    all.push_back(
        {{operation, change.lease(service), intent}, intent.instances, planOf({steps.back()})});
    Withdrawal& one = all.back();
    Plan withdrawal = planOf({steps.front()});
    if (one.run.manifest().hooks.pre_stop && one.leaving.size() < published.endpoints.size())
      withdrawal.pre_stops = findPreStops(observeService(operation, service).value_or(Snapshot()));
    one.progress = execute(one.run, withdrawal);
    if (one.progress.error) return fail(*one.progress.error);
  }
  std::vector<std::optional<Error>> errors(all.size());
  operation.runtime().forEach(all.size(), all.size(), [&](size_t i) {
    errors[i] = execute(all[i].run, all[i].drain).error;
  });
  for (const std::optional<Error>& error : errors)
    if (error) return fail(*error);
  return {};
}

Result<void> publishRemaining(const std::set<HostName>& cleared, Withdrawal& one) {
  std::set<InstanceId> remaining;
  for (const auto& [id, host] : one.leaving)
    if (!cleared.contains(host)) remaining.insert(id);
  executeUndo(one.run, planUndoAlone(one.progress, remaining), one.progress);
  if (one.progress.results.undo_errors.empty()) return {};
  return fail(one.progress.results.undo_errors.front());
}

}  // namespace

Result<Propagation> withdrawFrom(Operation& operation, const std::set<HostName>& hosts,
                                 Millis lock_wait,
                                 const std::function<std::set<HostName>()>& take_off) {
  operation.fleet.begin(operation.inventory().registry_hosts, Need::kShim);
  CCTL_TRY(const auto published, readAllEndpoints(operation.registers));
  ChangeRequest request{"unbootstrap", {}, lock_wait, ""};
  for (const auto& [service, list] : published)
    for (const Endpoint& one : list.endpoints)
      if (hosts.contains(one.host)) request.services.insert(service);
  if (request.services.empty()) return Propagation();
  std::set<HostName> cleared;
  const auto work = [&](Change& change) -> Result<ChangeEnd> {
    std::deque<Withdrawal> all;
    const Result<void> withdrawn =
        withdrawAndDrain(operation, change, request.services, hosts, all);
    if (withdrawn) cleared = take_off();
    for (Withdrawal& one : all) CCTL_CHECK(publishRemaining(cleared, one));
    CCTL_CHECK(withdrawn);
    const bool is_whole = std::includes(cleared.begin(), cleared.end(), hosts.begin(), hosts.end());
    return is_whole ? ChangeEnd() : ChangeEnd{Ending::kPartial, "not every host was cleared"};
  };
  operation.fleet.begin(allHosts(operation.inventory()), Need::kShim);
  CCTL_TRY(Propagation propagation, runChange(operation, request, work));
  std::erase_if(propagation.missed, [&](const auto& one) { return cleared.contains(one.first); });
  return propagation;
}

}  // namespace cctl::ops

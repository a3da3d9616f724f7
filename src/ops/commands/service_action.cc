#include "ops/commands/service_action.h"

#include <algorithm>

#include "ops/core/probe.h"
#include "ops/core/render_context.h"
#include "ops/core/serving.h"
#include "ops/engine/executor.h"
#include "ops/engine/reconcile.h"
#include "ops/engine/view_checks.h"

namespace cctl::ops {
namespace {

// The current generations of these instances of one service; generation 0 where the shim does not
// know the instance. Fails with the first error.
Result<std::vector<ObservedInstance>> observeEach(Operation& operation,
                                                  const std::vector<Placed>& selected) {
  std::vector<ObservedInstance> all;
  if (selected.empty()) return all;
  std::set<HostName> hosts;
  for (const Placed& placed : selected) hosts.insert(placed.host);
  const auto reports =
      probeHosts(operation.fleet, hosts, selected.front().instance.service.str(), operation.cancel);
  for (const Placed& placed : selected) {
    const Result<HostReport>& report = reports.at(placed.host);
    if (!report) return fail(report.error());
    const protocol::InstanceStatus* status = currentOf(report->instances, placed.instance.index);
    ObservedInstance& observed =
        all.emplace_back(status ? observedFrom(placed.host, *status) : ObservedInstance());
    observed.id = placed.instance;
    observed.host = placed.host;
  }
  return all;
}

RestartInput restartInput(Operation& operation, const Manifest& manifest, const Desired& desired,
                          std::vector<ObservedInstance> instances,
                          const std::vector<Endpoint>& published) {
  std::set<InstanceId> ids;
  for (const ObservedInstance& one : instances) ids.insert(one.id);
  RestartInput input{&manifest, std::move(instances), static_cast<int>(desired.placement.size()),
                     0};
  input.published_beside = static_cast<int>(countServing(operation.fleet, published, ids));
  return input;
}

// Stopped while another version was deployed, which left it alone.
void warnOfOldVersion(Operation& operation, const InstanceId& id, const Version& version,
                      const Desired& desired) {
  if (version.str() == desired.version || version.str() == desired.rolling_to) return;
  operation.events.warning(
      id.text(), fmt::format("it is {} there, from before {} was deployed; 'clusterctl apply {}' "
                             "brings it up to that",
                             version, desired.version, id.service));
}

Plan planStart(const Placement& selected) {
  MarkStep mark{{}, MarkStep::As::kStarted};
  StartExistingStep start;
  for (const Placed& one : selected) {
    mark.items.push_back(one.instance);
    start.items.push_back({one.instance, one.host});
  }
  return planOf({mark, start, PublishStep{mark.items}});
}

// An instance on a skipped host is withdrawn now, and stopped when its host returns.
Plan planStop(const Placement& reachable, const Placement& selected,
              const std::vector<Endpoint>& published, const Upgrade& upgrade) {
  const std::set<Placed> is_reachable(reachable.begin(), reachable.end());
  MarkStep mark{{}, MarkStep::As::kStopped};
  for (const Placed& one : selected) {
    mark.items.push_back(one.instance);
    if (!is_reachable.contains(one)) mark.unreached.insert(one.host);
  }
  const std::set<InstanceId> ids(mark.items.begin(), mark.items.end());
  WithdrawStep withdraw;
  DrainStep drain{{}, upgrade.drain};
  for (const Endpoint& one : published) {
    if (!ids.contains(one.instance)) continue;
    withdraw.items.push_back(one.instance);
    if (!mark.unreached.contains(one.host)) drain.items.push_back({one.instance, one.host});
  }
  return planOf({withdraw, drain, mark, HoldStep{reachable}});
}

Result<Plan> planAction(Operation& operation, const LifecycleRequest& request,
                        const Manifest& manifest, const Placement& reachable,
                        const Placement& selected) {
  if (request.action == Action::kStart) return planStart(reachable);
  if (request.action == Action::kReload || request.action == Action::kSignal)
    return planOf({SignalStep{reachable, request.action == Action::kSignal ? request.signal : 0}});
  CCTL_TRY(const ServiceEndpoints now, readEndpoints(operation.registers, manifest.service));
  if (request.action == Action::kStop)
    return planStop(reachable, selected, now.endpoints, manifest.upgrade);
  CCTL_TRY(const Desired desired, readDesired(operation.registers, manifest.service));
  CCTL_TRY(std::vector<ObservedInstance> instances, observeEach(operation, reachable));
  return planRestart(
      restartInput(operation, manifest, desired, std::move(instances), now.endpoints));
}

// A restart follows `upgrade`. It has nothing to go back to, so it ends where its budgets are
// spent.
Limits limitsOf(const LifecycleRequest& request, const Manifest& manifest,
                const LifecycleOutcome& outcome) {
  if (request.action != Action::kRestart) return bestEffort();
  const size_t most =
      request.skip_unreachable ? kAnyNumber : static_cast<size_t>(manifest.upgrade.max_unreachable);
  return {.skipped = outcome.skipped,
          .most_unreachable = most,
          .tolerates_stale_views = request.skip_unreachable,
          .roll_back = false};
}

// Removes the orphans of the selected instances. An interrupted rollout may have left them on any
// host. A stop itself ends every generation where the instance belongs.
Result<void> removeOrphans(const Execution& run, Action action, const Placement& selected,
                           bool closes_rollout) {
  CCTL_TRY(const Desired desired, readDesired(run.operation.registers, run.service()));
  RepairPolicy policy;
  std::set<HostName> hosts;
  for (const Placed& one : selected) {
    policy.scope.confirmed.insert(one.instance);
    if (action != Action::kStop) hosts.insert(one.host);
  }
  for (const std::string& host : desired.left_on)
    if (run.operation.inventory().findHost(HostName(host)) != nullptr) hosts.emplace(host);
  if (desired.rolling_to.empty() && hosts.empty()) return {};
  if (desired.rolling_to.empty()) policy.hosts.emplace(hosts.begin(), hosts.end());
  if (closes_rollout && !run.lease->leftBehind())
    policy.scope = {{Wrong::kInterrupted}, true, policy.scope.confirmed};
  CCTL_TRY(const Reconciled done, reconcileLocked(run.operation, *run.lease, policy));
  for (const std::string& line : repairLines(done.repaired)) run.operation.events.warning("", line);
  if (done.failures.empty() || done.failures.front().unreachable) return {};
  return fail(Code::kFailed, "{}: {}", done.failures.front().host, done.failures.front().problem);
}

// An instance that a drain had stopped is now stopped by an operator, so `undrain` must leave it.
Result<void> keepFromUndrain(Operation& operation, const Placement& selected) {
  CCTL_TRY(const auto marks, readHostMarks(operation.registers));
  for (const Placed& placed : selected) {
    const auto mark = marks.find(placed.host);
    if (mark != marks.end() &&
        std::count(mark->second.stopped.begin(), mark->second.stopped.end(), placed.instance) > 0)
      CCTL_CHECK(updateHostMark(operation.registers, placed.host,
                                [&](HostMark& now) { std::erase(now.stopped, placed.instance); }));
  }
  return {};
}

// The release of an instance whose new generation would differ in nothing but its ports.
Result<std::optional<std::string>> releaseIfUnchanged(const Execution& run, const Placed& placed,
                                                      const Version& version) {
  Operation& operation = run.operation;
  CCTL_TRY(const auto spec, generationOn(operation, placed, 0));
  CCTL_TRY(const EndpointsByService endpoints, endpointsFor(operation.registers, run.manifest()));
  CCTL_TRY(const RenderContext context,
           deployedContext(operation, operation.inventory(), run.manifest(), placed));
  CCTL_TRY(const HostConnection* host, operation.fleet.await(placed.host));
  CCTL_TRY(const Difference difference, compareWithToday(*host,
                                                         {&operation.inventory(),
                                                          &run.manifest(),
                                                          placed.instance,
                                                          version,
                                                          spec.release_digest,
                                                          0,
                                                          {},
                                                          &endpoints,
                                                          "",
                                                          &context},
                                                         spec));
  return difference.empty() ? std::optional(spec.release_digest) : std::nullopt;
}

// While an instance was stopped, another process may have taken a port that its host had chosen.
Result<void> startOnOtherPorts(const Execution& run, const Version& version, PlanOutcome& done) {
  const auto is_auto = [&](const std::string& name) {
    const Port* port = run.manifest().findPort(name);
    return port != nullptr && port->isAuto();
  };
  for (InstanceFailure& failure : std::exchange(done.failures, {})) {
    const Placed placed{failure.id, failure.host};
    std::optional<std::string> release;
    if (std::any_of(failure.ports_taken.begin(), failure.ports_taken.end(), is_auto)) {
      CCTL_TRY(release, releaseIfUnchanged(run, placed, version));
      failure.problem +=
          fmt::format("; 'clusterctl deploy {} {}' gives it another", run.service(), version);
    }
    if (!release) {
      done.failures.push_back(std::move(failure));
      continue;
    }
    Plan plan = planOf({StopStep{{{placed.instance, placed.host}}}});
    plan.waves.push_back({"on other ports: others have taken theirs",
                          {StartStep{{placed}}, PublishStep{{placed.instance}}}});
    PlanOutcome again = carryOut({run.operation,
                                  *run.lease,
                                  {run.setting.inventory, &run.manifest(), version, *release},
                                  run.limits},
                                 plan);
    if (again.error && again.failures.empty()) return fail(*again.error);
    done.results.started.merge(again.results.started);
    done.failures.insert(done.failures.end(), again.failures.begin(), again.failures.end());
  }
  return {};
}

Result<void> finishStart(const Execution& run, PlanOutcome& done) {
  CCTL_TRY(const Desired desired, readDesired(run.operation.registers, run.service()));
  CCTL_CHECK(startOnOtherPorts(run, Version(desired.version), done));
  for (const auto& [id, running] : done.results.started)
    warnOfOldVersion(run.operation, id, running.version, desired);
  // Reconfiguring dependent services may have taken long enough to lose a host.
  std::set<HostName> hosts;
  for (const auto& [id, running] : done.results.started) hosts.insert(running.host);
  const auto reports = probeHosts(run.operation.fleet, hosts, run.service().str(), nullptr);
  for (const auto& [id, running] : done.results.started)
    if (const auto& report = reports.at(running.host); !report && !done.lost.contains(running.host))
      done.failures.push_back(
          failureOf(id, running.host, {Code::kUnreachable, report.error().message}));
  // An interrupt ends the reconfiguring of dependent services without an error.
  if (run.operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
  return {};
}

// A host that missed the stop, or an earlier change, may still run the service.
Result<void> finishStop(const Execution& run, const PlanOutcome& done,
                        std::vector<HostName>& skipped) {
  CCTL_TRY(const Desired desired,
           done.lost.empty() ? readDesired(run.operation.registers, run.service())
                             : recordEdit(run.operation, run.service(), recordSkips(done.lost)));
  for (const std::string& name : desired.left_on)
    if (const HostName host(name); run.operation.inventory().findHost(host) != nullptr &&
                                   !done.lost.contains(host) && !run.operation.fleet.await(host) &&
                                   std::count(skipped.begin(), skipped.end(), host) == 0)
      skipped.push_back(host);
  return {};
}

// Failures of instances are reported by themselves, and are not an error.
Result<void> finishAction(const Execution& run, Action action, const Placement& reachable,
                          PlanOutcome& done, LifecycleOutcome& outcome) {
  if (done.error && (done.failures.empty() || done.error->code != Code::kFailed))
    return fail(*done.error);
  if (action == Action::kReload || action == Action::kSignal) return {};
  if (action == Action::kStart) CCTL_CHECK(finishStart(run, done));
  if (action == Action::kStop) CCTL_CHECK(finishStop(run, done, outcome.skipped));
  // An orphan may be all that serves in place of an instance that did not start.
  if ((action != Action::kStop && !done.failures.empty()) || run.operation.isCancelled()) return {};
  return removeOrphans(run, action, reachable, true);
}

}  // namespace

Result<void> recoverBeforeAction(Operation& operation, Lease& lease) {
  if (lease.leftBehind()) {
    CCTL_TRY(const Reconciled done, reconcileLocked(operation, lease, recoveryPolicy("sync")));
    for (const std::string& line : repairLines(done.repaired)) operation.events.warning("", line);
    return {};
  }
  CCTL_TRY(const Desired desired, readDesired(operation.registers, ServiceName(lease.service())));
  if (!desired.rolling_to.empty())
    CCTL_CHECK(reconcileLocked(operation, lease, {{{Wrong::kUnrecordedMove}, true}}));
  return {};
}

Result<void> actOnService(Operation& operation, const LifecycleRequest& request,
                          const Manifest& manifest, const Placement& selected, Lease& lease,
                          LifecycleOutcome& outcome) {
  const Action action = request.action;
  const Execution run(operation, lease, {&operation.inventory(), &manifest},
                      limitsOf(request, manifest, outcome));
  Placement reachable = selected;
  std::erase_if(reachable, [&](const Placed& one) {
    return std::count(outcome.skipped.begin(), outcome.skipped.end(), one.host) > 0;
  });
  if (action != Action::kReload && action != Action::kSignal)
    CCTL_CHECK(removeOrphans(run, action, reachable, false));
  CCTL_TRY(const Plan plan, planAction(operation, request, manifest, reachable, selected));
  if (action == Action::kRestart)
    CCTL_CHECK(checkViewsFor(operation, manifest.service, run.limits, plan));
  if (action == Action::kStop && !request.until_undrain)
    CCTL_CHECK(keepFromUndrain(operation, selected));
  if (action != Action::kRestart && !lease.held()) return fail(lease.lost());

  PlanOutcome done = carryOut(run, plan);
  Result<void> finished = finishAction(run, action, reachable, done, outcome);

  std::set<InstanceId> failed;
  for (const InstanceFailure& one : done.failures) failed.insert(one.id);
  outcome.failures.insert(outcome.failures.end(), done.failures.begin(), done.failures.end());
  outcome.done.insert(outcome.done.end(), done.results.signalled.begin(),
                      done.results.signalled.end());
  for (const auto& [id, running] : done.results.started)
    if (!failed.contains(id)) outcome.done.push_back(id);
  if (finished || !done.results.is_marked || finished.error().code == Code::kCancelled)
    return finished;
  return fail(Code::kPartial, "{}: interrupted half-way: {}; run the same command again",
              manifest.service, finished.error().message);
}

Result<void> predictAction(Operation& operation, const LifecycleRequest& request,
                           const ServiceName& service, const std::vector<Placed>& selected,
                           const std::set<InstanceId>& stopped_first, LifecycleOutcome& outcome) {
  const Manifest& manifest = operation.inventory().services.at(service);
  CCTL_TRY(const ServiceEndpoints now, readEndpoints(operation.registers, service));
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  CCTL_TRY(const std::vector<ObservedInstance> instances, observeEach(operation, selected));
  std::map<InstanceId, Endpoint> fresh;
  for (const ObservedInstance& one : instances) {
    CCTL_TRY(const HostConnection* host, operation.fleet.await(one.host));
    if (request.action == Action::kStart && one.generation != 0)
      warnOfOldVersion(operation, one.id, one.version, desired);
    fresh[one.id] = readyEndpoint(one.id, *host, one.version, one.ports);
  }
  CCTL_TRY(const Plan plan, planAction(operation, request, manifest, selected, selected));
  if (request.action == Action::kRestart)
    CCTL_CHECK(checkViewsFor(operation, service, limitsOf(request, manifest, outcome), plan));
  return foreseeDependants(operation, service, endpointStages(plan, now.endpoints, fresh),
                           outcome.dependants, stopped_first);
}

}  // namespace cctl::ops

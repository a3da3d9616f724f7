// The step that watches started instances.
#include <algorithm>

#include "base/text.h"
#include "ops/core/probe.h"
#include "ops/core/snapshot.h"
#include "ops/engine/steps.h"
#include "ops/plan/endpoint_health.h"
#include "ops/serving_checks/peers.h"
#include "ops/serving_checks/reload_checks.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

constexpr Millis kObserveEvery{250};
constexpr Millis kCheckOthersEvery{2'000};
constexpr Millis kLongestWatch{60'000};

// A program without ports, a readiness check and `observe` may be meant to do its work and end.
bool hasFinishedItsWork(const Manifest& manifest, const protocol::InstanceStatus& status) {
  return manifest.ports.empty() && std::holds_alternative<NoProbe>(manifest.health.ready) &&
         manifest.upgrade.observe == Millis(0) &&
         status.state == protocol::InstanceState::kStopped && !heldBy(status) && status.last_exit &&
         status.last_exit->exit_status == 0 && status.last_exit->stopped_for.empty();
}

// As a worker does that recycles itself.
bool hasOnlyExitedCleanly(const protocol::InstanceStatus& status) {
  return status.last_exit && status.last_exit->exit_status == 0 &&
         status.last_exit->stopped_for.empty() && !status.crashes && !status.keepsFailing() &&
         status.state != protocol::InstanceState::kUnhealthy;
}

// A restart that is due counts as the crash that it would have been without turns.
std::optional<InstanceFailure> findImpairment(const InstanceId& id, const Running& running,
                                              const protocol::InstanceStatus& status,
                                              const ServiceState& before) {
  if (running.was_impaired) return std::nullopt;
  if (status.isRestartDue())
    return InstanceFailure{id, running.host, "was ready, and is above restart.memory", status.note};
  if (!status.failsRepeatedCheck() || before.lapsed.contains(id)) return std::nullopt;
  return InstanceFailure{id, running.host, "was ready, and now fails its readiness check",
                         status.failing_check->answer};
}

// A crash between two observations shows as a restart.
std::optional<InstanceFailure> verifyRunning(const Manifest& manifest, const InstanceId& id,
                                             const Running& running,
                                             const Result<HostReport>& report,
                                             const ServiceState& before) {
  if (!report) return failureOf(id, running.host, report.error());
  const auto* found = findGeneration(report->instances, id.index, running.generation);
  if (found == nullptr)
    return InstanceFailure{id, running.host, "was ready, and is not there any more"};
  if (auto impaired = findImpairment(id, running, *found, before)) return impaired;
  if (running.is_watched && hasOnlyExitedCleanly(*found)) return std::nullopt;
  const int restarts = found->restarts - running.restarts.value_or(found->restarts);
  if (restarts <= 0 &&
      (found->state == protocol::InstanceState::kReady || hasFinishedItsWork(manifest, *found)))
    return std::nullopt;
  const auto state = protocol::stateName(found->state);
  if (running.is_reloaded && !manifest.reload && restarts > 0)
    return InstanceFailure{id, running.host,
                           "SIGHUP has ended it; use 'clusterctl restart', or set `reload` in its "
                           "manifest",
                           found->note, found->last_exit};
  return InstanceFailure{id, running.host,
                         restarts > 0
                             ? fmt::format("was ready, and then ended by itself; it is {} after {}",
                                           state, counted(static_cast<size_t>(restarts), "restart"))
                             : fmt::format("was ready, and is {} now", state),
                         found->note, found->last_exit};
}

// Skips an instance that was not ready before its reload. One that `is_reloading` may fail its
// readiness check for a while.
std::vector<InstanceFailure> verifyAll(const Execution& run, std::vector<InstanceId> ids,
                                       const Progress& progress, bool is_reloading = false) {
  const std::map<InstanceId, Running>& started = progress.results.started;
  std::set<HostName> hosts;
  std::erase_if(ids, [&](const InstanceId& id) { return !started.contains(id); });
  for (const InstanceId& id : ids) hosts.insert(started.at(id).host);
  const auto reports =
      probeHosts(run.operation.fleet, {hosts.begin(), hosts.end()}, run.service().str(),
                 progress.results.is_marked ? nullptr : run.operation.cancel);
  std::vector<InstanceFailure> failures;
  for (const InstanceId& id : ids) {
    Running running = started.at(id);
    running.was_impaired |= is_reloading;
    if (auto failure =
            verifyRunning(run.manifest(), id, running, reports.at(running.host), progress.before))
      failures.push_back(std::move(*failure));
  }
  return failures;
}

// A sample has the first instances, which have had the most time to crash, the last ones, and
// others in turn.
std::set<HostName> hostsToVerify(const std::map<InstanceId, Running>& started,
                                 std::optional<size_t> sample) {
  constexpr size_t kOfEachKind = 3;
  std::vector<HostName> all;
  for (const auto& [id, running] : started) all.push_back(running.host);
  std::set<HostName> hosts(all.begin(), all.end());
  if (!sample || hosts.size() <= 3 * kOfEachKind) return hosts;
  hosts.clear();
  for (size_t i = 0; i < kOfEachKind; ++i)
    hosts.insert({all[i], all[all.size() - 1 - i], all[(*sample / 2 + i) % all.size()]});
  return hosts;
}

// A lost host, a boot and a stop without a quorum say nothing against the new generation.
bool mayHaveCrashed(const protocol::InstanceStatus& status) {
  return isFailing(status) || status.restarts > 0 || status.isRestartDue();
}

// The result of one check of the watched instances.
struct WatchedBatch {
  std::vector<InstanceFailure> failures{};
  bool has_lost_host = false;
  bool is_in_doubt = false;  // a check has failed, but not yet often enough for a lapse
};

WatchedBatch inspectBatch(const Execution& run, const std::map<InstanceId, Running>& batch,
                          const ServiceState& before) {
  std::set<HostName> hosts;
  for (const auto& [id, running] : batch) hosts.insert(running.host);
  const auto reports = probeHosts(run.operation.fleet, {hosts.begin(), hosts.end()},
                                  run.service().str(), run.operation.cancel);
  WatchedBatch seen;
  for (const auto& [id, running] : batch) {
    const Result<HostReport>& report = reports.at(running.host);
    seen.has_lost_host |= !report;
    const auto* status =
        report ? findGeneration(report->instances, id.index, running.generation) : nullptr;
    if (status == nullptr) continue;
    seen.is_in_doubt |= status->failing_check && !running.was_impaired;
    if (!mayHaveCrashed(*status) && !status->failsRepeatedCheck()) continue;
    if (auto failure = verifyRunning(run.manifest(), id, running, report, before))
      seen.failures.push_back(std::move(*failure));
  }
  return seen;
}

// Fails the instances that do not pass their readiness check within `health.start_timeout`.
StepResult awaitRechecks(const Execution& run, std::vector<InstanceId> ids,
                         const Progress& progress) {
  const std::map<InstanceId, Running>& started = progress.results.started;
  std::erase_if(ids, [&](const InstanceId& id) {
    return !started.contains(id) || started.at(id).was_impaired;
  });
  StepResult result;
  std::vector<InstanceFailure>& failures = result.results.failures;
  for (const Timer end(run.operation.runtime(), run.manifest().health.start_timeout);;) {
    std::vector<InstanceFailure> unready;
    for (const InstanceId& id : ids)
      if (const auto answer = failedRecheck(run, id, started.at(id)))
        unready.push_back(
            {id, started.at(id).host, "fails its readiness check after its reload", *answer});
    ids = instancesOf(unready);
    failures = end.passed() ? unready : verifyAll(run, ids, progress, true);
    if (ids.empty() || !failures.empty()) return result;
    result.error = errorOf(run.operation.runtime().sleep(kObserveEvery, run.operation.cancel));
    if (result.error) return result;
  }
}

}  // namespace

Result<void> checkOtherHosts(const Execution& run, const Progress& progress) {
  Operation& operation = run.operation;
  std::set<HostName> lost = progress.lostHosts();
  for (const auto& [host, why] : findKnownDown(operation.registers)) {
    Placement there = progress.to_start;
    std::erase_if(there, [name = host](const Placed& one) { return one.host != name; });
    if (there.empty() || probeHosts(operation.fleet, {host}, run.service().str(), nullptr).at(host))
      continue;
    const auto waiting = std::ranges::find_if(
        there, [&](const Placed& one) { return !progress.results.started.contains(one.instance); });
    if (waiting != there.end() && lost.insert(host).second && run.policy.undoes() &&
        lost.size() + run.skipped.size() > mostLostHosts(run.policy, run.skipped.size()))
      return fail(Code::kFailed, "{} is down, so {} cannot be replaced there", host,
                  waiting->instance);
    operation.warnOnce(
        host.str(),
        fmt::format("the host is down, so the rollout of {} continues on the other hosts{}",
                    run.service(),
                    run.manifest().failover ? "; failover waits until this command ends" : ""));
  }
  return {};
}

StepResult watchBatch(const Execution& run, const std::vector<InstanceId>& ids, const Timer& watch,
                      const Progress& progress) {
  StepResult result;
  std::map<InstanceId, Running>& batch = result.results.started;
  for (const InstanceId& id : ids) (batch[id] = progress.results.started.at(id)).is_watched = true;
  for (Millis checked{0}; !result.error;) {
    const WatchedBatch seen = inspectBatch(run, batch, progress.before);
    const Millis elapsed = watch.elapsed();
    result.results.failures = seen.failures;
    if (!seen.failures.empty() || seen.has_lost_host || !run.lease->held() ||
        (seen.is_in_doubt ? elapsed >= kLongestWatch : watch.passed()))
      break;
    if (elapsed >= checked + kCheckOthersEvery) {
      if (awaitsFailover(run, progress)) break;
      checked = elapsed;
    }
    result.error = errorOf(run.operation.runtime().sleep(kObserveEvery, run.operation.cancel));
  }
  return result;
}

StepResult perform(const Execution& run, const ObserveStep& step, const Progress& progress) {
  const Timer end(run.operation.runtime(), step.duration);
  if (step.duration > Millis(0))
    run.operation.events.phase(fmt::format(
        "observing {} for {}",
        counted(step.items.size(), step.rechecks ? "reloaded instance" : "new instance"),
        humanDuration(step.duration)));
  StepResult result;
  Millis checked{0};
  while (!result.error) {
    result.results.failures = verifyAll(run, step.items, progress, step.rechecks);
    if (end.passed()) break;
    if (!result.results.failures.empty()) {
      result.rest = ObserveStep{step.items, end.left(), step.rechecks};
      break;
    }
    result.error = errorOf(
        run.operation.runtime().sleep(std::min(kObserveEvery, end.left()), run.operation.cancel));
    if (result.error || progress.to_start.size() <= step.items.size() ||
        end.elapsed() < checked + kCheckOthersEvery)
      continue;
    result.error = errorOf(checkOtherHosts(run, progress));
    checked = end.elapsed();
  }
  const bool has_passed = !result.error && result.results.failures.empty();
  return has_passed && step.rechecks ? awaitRechecks(run, step.items, progress) : result;
}

Setbacks findSetbacks(const Execution& run, const Progress& progress,
                      std::optional<size_t> sample) {
  std::map<InstanceId, Running> started = progress.results.started;
  for (const auto* failures : {&progress.results.failures, &progress.results.late_failures})
    for (const InstanceFailure& one : *failures) started.erase(one.id);
  std::erase_if(started, [&](const auto& one) {
    return one.second.is_job || run.operation.deaf.contains(one.second.host);
  });
  const std::set<HostName> hosts = hostsToVerify(started, sample);
  std::erase_if(started, [&](const auto& one) { return !hosts.contains(one.second.host); });
  const auto reports =
      probeHosts(run.operation.fleet, {hosts.begin(), hosts.end()}, run.service().str(), nullptr);
  Setbacks found;
  for (const auto& [id, running] : started) {
    const Result<HostReport>& report = reports.at(running.host);
    const auto* status =
        report ? findGeneration(report->instances, id.index, running.generation) : nullptr;
    if (status == nullptr) continue;
    found.has_lapse |= status->failsRepeatedCheck();
    if (!mayHaveCrashed(*status)) continue;
    if (auto failure = verifyRunning(run.manifest(), id, running, report, progress.before))
      found.crashed.push_back(std::move(*failure));
  }
  return found;
}

// A start has no later wave that would notice a loss, so it asks all of its hosts.
StepResult findLostSince(const Execution& run, const Progress& progress) {
  const std::set<InstanceId> failed = progress.failed();
  std::vector<InstanceId> doubtful;
  for (const auto& [id, running] : progress.results.started)
    if ((progress.results.is_marked || run.operation.deaf.contains(running.host)) &&
        !failed.contains(id))
      doubtful.push_back(id);
  StepResult result;
  for (InstanceFailure& failure : verifyAll(run, doubtful, progress))
    if (failure.unreachable) result.results.late_failures.push_back(std::move(failure));
  return result;
}

}  // namespace cctl::ops

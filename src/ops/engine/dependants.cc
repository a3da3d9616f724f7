#include "ops/engine/dependants.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "ops/core/name_push.h"
#include "ops/engine/deployed.h"
#include "ops/engine/executor.h"
#include "ops/engine/renderings.h"
#include "ops/engine/transaction.h"

namespace cctl::ops {
namespace {

struct Dependent {
  Operation& operation;
  const Manifest& manifest;
  OnChange action;
  Why why;
};

// What is stale of one service, and how far its reconfiguring has come.
struct Staleness {
  Snapshot snapshot;
  std::string digest;  // of today's endpoints
  std::vector<StaleInstance> pending;
  bool is_unrenderable = false;
  bool is_deferred = false;
  std::set<InstanceId> behind;  // still have their old files
  std::set<InstanceId> down;
  std::set<int> cleared;  // no longer refuse any endpoints
  std::set<int> refusing;
  Result<void> result;  // the failure to report, once the others have followed
};

// Whether it knows no endpoint that serves, of a dependency that has some.
bool knowsNoneThatServes(const std::vector<std::string>& known, EndpointsByService endpoints) {
  for (auto& [service, list] : endpoints) {
    std::erase_if(list, [](const Endpoint& one) { return one.state != EndpointState::kReady; });
    const std::vector<std::string> serving = needsOf({{service, list}});
    if (!known.empty() && !list.empty() &&
        std::ranges::find_first_of(known, serving) == known.end())
      return true;
  }
  return false;
}

// During a rollout, the generation before the current one may still serve.
Result<std::vector<StaleInstance>> findStaleOf(const Dependent& d, const Snapshot& snapshot,
                                               const Placed& placed,
                                               const EndpointsByService& endpoints) {
  CCTL_CHECK(checkAnswered(d.operation, snapshot, placed.host));
  std::vector<StaleInstance> stale;
  const bool with_older = !snapshot.desired.rolling_to.empty() && d.action != OnChange::kRestart;
  for (const protocol::InstanceStatus& status : snapshot.hosts.at(placed.host).instances) {
    if (status.index != placed.instance.index ||
        !(status.current || (with_older && status.pid != 0)))
      continue;
    const auto running = generationOn(d.operation, placed, status.generation);
    if (!running && running.error().code == Code::kNotFound) continue;
    if (!running) return fail(running.error());
    CCTL_TRY(const auto fresh,
             renderAgain(d.operation, d.manifest, placed.host, *running, endpoints));
    // An edit of the manifest that waits for its own deploy is no stale endpoint.
    if (seesTheSame(fresh, *running) ||
        (d.why == Why::kLookedFor && fresh.spec_digest != running->spec_digest))
      continue;
    StaleInstance& one =
        stale.emplace_back(StaleInstance{{placed.instance, placed.host, status.generation,
                                          status.state == protocol::InstanceState::kReady}});
    one.is_lost = d.why != Why::kProposed && knowsNoneThatServes(running->needs, endpoints);
    for (const auto& [service, list] : endpoints)
      if (list.empty() && std::ranges::count(running->needs, service.str()) == 0)
        one.emptied.push_back(service);
  }
  return stale;
}

Result<Staleness> findStale(const Dependent& d, bool warns_of_hosts) {
  const ServiceName& service = d.manifest.service;
  Staleness found;
  CCTL_TRY(found.snapshot, observeService(d.operation, service));
  CCTL_TRY(const EndpointsByService endpoints, endpointsFor(d.operation.registers, d.manifest));
  // Another operation that has withdrawn all of a dependency reconfigures this service by itself,
  // once the dependency is back or stays away.
  for (const auto& [needed, list] : endpoints) {
    if (!list.empty() || d.operation.registers.leaseOn(needed) != nullptr) continue;
    CCTL_TRY(const auto lock, readLock(d.operation.registers, needed.str()));
    found.is_deferred = lock && !isLeftBehind(*lock, d.operation.identity);
    if (found.is_deferred) return found;
  }
  Json json = Json::object();
  for (const auto& [needed, list] : endpoints)
    for (const Endpoint& one : list) json[needed.str()].push_back(toJson(one));
  found.digest = sha256Hex(dumpJson(json));
  const Placement placement = placementOf(service, found.snapshot.desired);
  const auto stale = forEachOf<std::vector<StaleInstance>>(
      d.operation.fleet, placement,
      [&](const Placed& one) { return findStaleOf(d, found.snapshot, one, endpoints); });
  for (size_t i = 0; i < stale.size(); ++i) {
    const std::string subject = placement[i].instance.text();
    if (stale[i]) {
      found.pending.insert(found.pending.end(), stale[i]->begin(), stale[i]->end());
    } else if (const Error& error = stale[i].error(); error.code == Code::kBadInput) {
      found.is_unrenderable = true;
      if (d.operation.reported->isNew("cannot render " + service.str()))
        d.operation.events.warning(
            subject,
            fmt::format("still has the old endpoints, since its config cannot be made with "
                        "the new ones: {}; fix that, then run 'clusterctl apply {}'",
                        error.message, service));
    } else if (error.code == Code::kCancelled) {
      found.behind.insert(placement[i].instance);
    } else if (warns_of_hosts) {
      d.operation.events.warning(
          subject,
          "still has the old endpoints, the next command that reaches it brings it up to date: " +
              error.message);
    }
  }
  for (const StaleInstance& one : found.pending) found.behind.insert(one.id);
  return found;
}

// The first failure is the batch's.
Result<void> runBatch(const Dependent& d, Lease* lease, OnChange action,
                      const std::vector<StaleInstance>& batch, Staleness& found) {
  if (batch.empty()) return {};
  const RunSetting setting{&d.operation.inventory(), &d.manifest};
  const Execution run = lease != nullptr ? Execution(d.operation, *lease, setting, bestEffort())
                                         : Execution(d.operation, Unfenced::kConfigOnly, setting);
  const ReconfigureStep step{{batch.begin(), batch.end()},
                             action,
                             found.snapshot.desired.refused_by,
                             d.why == Why::kRestored};
  Progress progress = execute(run, planReconfigure(found.snapshot, d.manifest.upgrade, step));
  if (progress.error) executeUndo(run, planUndo(progress, 0), progress);
  const Results& results = progress.results;
  for (const InstanceId& id : results.signalled) found.behind.erase(id);
  found.down.insert(results.down.begin(), results.down.end());
  for (const InstanceFailure& one : results.failures)
    if (one.cause.code == Code::kFailed) found.refusing.insert(one.id.index);
  if (progress.error) return fail(*progress.error);
  if (!results.failures.empty()) return fail(results.failures.front().cause);
  return {};
}

// A fault of one host says nothing against the endpoints, unless the change can be rolled back.
bool sparesOthers(const Dependent& d, const Result<void>& done) {
  return done || done.error().code == Code::kUnreachable || done.error().code == Code::kTimeout ||
         (done.error().code == Code::kNoSpace && d.why != Why::kProposed);
}

// Those that stay stopped only get their files.
Result<void> rewriteStopped(const Dependent& d, Lease* lease, Staleness& found) {
  const auto is_stopped = [&](const StaleInstance& one) {
    return staysStopped(found.snapshot, one.place());
  };
  std::vector<StaleInstance> stopped;
  std::ranges::copy_if(found.pending, std::back_inserter(stopped), is_stopped);
  std::erase_if(found.pending, is_stopped);
  found.result = runBatch(d, lease, OnChange::kNone, stopped, found);
  return sparesOthers(d, found.result) ? Result<void>() : found.result;
}

// An instance that other endpoints have ended, or these, may run with them for some seconds.
Result<bool> staysReady(const Dependent& d, const Placement& placement) {
  constexpr Millis kAccepted{10'000};
  constexpr Millis kAskEvery{500};
  const Millis enough = std::max(kAccepted, d.manifest.upgrade.observe);
  const Timer end(d.operation.runtime(), kAccepted);
  for (Millis least = enough - kAccepted;;) {
    std::optional<Millis> ready = Millis::max();
    for (const Placed& one : placement) ready = std::min(ready, readyFor(d.operation.fleet, one));
    if (!ready || *ready < least) return false;
    if (*ready >= enough || end.passed()) return true;
    least = *ready;
    CCTL_CHECK(d.operation.runtime().sleep(kAskEvery, d.operation.cancel));
  }
}

// If an instance did not stay ready with these endpoints, the rest keeps the old ones until it
// does.
Result<void> checkAccepted(const Dependent& d, Staleness& found) {
  const Snapshot& snapshot = found.snapshot;
  if (snapshot.desired.refused_endpoints != found.digest ||
      std::ranges::any_of(found.pending, &StaleInstance::is_lost))
    return {};
  Placement doubtful = placementOf(snapshot.service, snapshot.desired);
  std::erase_if(doubtful, [&](const Placed& one) {
    return !snapshot.desired.refused_by.contains(one.instance.index) ||
           staysStopped(snapshot, one) || !snapshot.hosts.contains(one.host) ||
           found.behind.contains(one.instance);
  });
  CCTL_TRY(const bool is_accepted, staysReady(d, doubtful));
  if (!is_accepted)
    return fail(
        Code::kFailed,
        "{0} did not stay ready with them, so the others keep the old ones until it does; "
        "'clusterctl restart {0}' once it is fixed, or 'clusterctl stop {0}' to go on without it",
        foldNames(instancesOf(doubtful)));
  for (const Placed& one : doubtful) found.cleared.insert(one.instance.index);
  return {};
}

// After a failure that speaks against the endpoints, only instances with nothing to keep go on.
Result<void> runBatches(const Dependent& d, Lease* lease, Staleness& found) {
  Result<void> result = found.result;
  while (!found.pending.empty()) {
    if (d.action == OnChange::kRestart || !found.down.empty()) {  // a host may have been lost
      CCTL_TRY(found.snapshot, observeService(d.operation, d.manifest.service));
    }
    const auto batch = takeBatch(found.pending, found.snapshot.desired,
                                 batchSize(found.snapshot, d.manifest, d.action));
    Result<void> done = d.why == Why::kRestored
                            ? Result<void>()
                            : checkOthersServe(found.snapshot, d.action, batch, found.down);
    if (done) done = runBatch(d, lease, d.action, batch, found);
    for (const StaleInstance& one : batch)
      if (done && lease != nullptr) found.cleared.insert(one.id.index);
    if (!done && sparesOthers(d, result)) result = done;
    if (sparesOthers(d, done)) continue;
    if (waitsForNext(done.error().code)) break;
    std::erase_if(found.pending, [](const StaleInstance& one) { return !one.is_lost; });
  }
  // A refusal counts only while others wait.
  if (found.behind.empty()) found.cleared.merge(std::exchange(found.refusing, {}));
  if (!found.refusing.empty() || !found.snapshot.desired.refused_by.empty())
    CCTL_CHECK(recordEdit(d.operation, d.manifest.service,
                          recordRefusals(found.cleared, found.refusing, found.digest)));
  if (!result && result.error().code != Code::kCancelled)
    d.operation.failed_dependents.insert(d.manifest.service);
  return result;
}

// How long to wait for another operation's lock, counted from the start of that operation.
Millis patience(const Dependent& d) {
  constexpr Millis kBusy{30'000};
  if (d.action != OnChange::kRestart || d.why == Why::kLookedFor) return Millis(0);
  const auto lock =
      readLock(d.operation.registers, d.manifest.service.str()).value_or(std::nullopt);
  if (!lock) return kBusy;
  const auto held = d.operation.runtime().wall() - lock->holder.began;
  return std::clamp(kBusy - std::chrono::duration_cast<Millis>(held), Millis(0), kBusy);
}

// What was stopped without a quorum, or tried by another command, is known only now.
Result<void> followAfterLocking(const Dependent& d, Lease& lease, Staleness& found) {
  if (d.action == OnChange::kRestart) {
    const auto hosts = hostsOf(placementOf(d.manifest.service, found.snapshot.desired));
    CCTL_CHECK(recordAndPublish(d.operation, lease, hosts));
    CCTL_CHECK(pushMissingNames(d.operation, hosts));
  }
  CCTL_TRY(found, findStale(d, false));
  CCTL_CHECK(rewriteStopped(d, &lease, found));
  CCTL_CHECK(checkAccepted(d, found));
  return runBatches(d, &lease, found);
}

Result<void> followEndpoints(const Dependent& d, Staleness& found) {
  const ServiceName& service = d.manifest.service;
  if (d.operation.isCancelled() && !found.behind.empty())
    return fail(Code::kCancelled, "interrupted");
  Lease* const ours = d.operation.registers.leaseOn(service);
  CCTL_CHECK(rewriteStopped(d, ours, found));
  if (found.pending.empty() || d.operation.starting.contains(service)) return found.result;
  if (d.action == OnChange::kNone)
    return runBatch(d, ours, d.action, found.pending, found).and_then([&] { return found.result; });
  const bool restarts = d.action == OnChange::kRestart;
  for (const StaleInstance& one : found.pending)
    for (const ServiceName& needed : one.emptied)
      if (!restarts && !d.manifest.check)  // a failed restart or check is noticed
        d.operation.warnOnce(service.str(),
                             fmt::format("its config now lists no endpoint of {}, and a "
                                         "program that rejects such a config keeps its "
                                         "old one unnoticed; add `check` to its manifest",
                                         needed));
  CCTL_CHECK(checkAccepted(d, found));
  const std::string action = restarts ? "on-change restart" : "on-change reload";
  if (ours != nullptr) {  // a part of this command, with an entry of its own in the history
    ChangeRecord part = newRecord(d.operation, action, randomHex(8));
    Result<void> done = runBatches(d, ours, found);
    if (ours->held())
      addToHistory(d.operation, service, std::move(part),
                   done ? ChangeEnd() : ChangeEnd::of(done.error()));
    return done;
  }
  const auto change = Change::begin(d.operation, {action, {service}, patience(d), ""});
  // The instances that serve during another operation must still know where to go.
  if (!change && change.error().code == Code::kLocked && !restarts && d.why != Why::kLookedFor)
    return runBatches(d, nullptr, found);
  if (!change) return fail(change.error());
  Result<void> done = followAfterLocking(d, (*change)->lease(service), found);
  (*change)->finish(done ? ChangeEnd() : ChangeEnd::of(done.error()));
  return done;
}

// It fails only to veto a proposed change.
Result<Reconfigured> reconfigureOne(const Dependent& d, bool dry_run) {
  Result<Staleness> found = findStale(d, d.why != Why::kLookedFor);
  std::set<Placed> stale;
  if (found)
    for (const Placed& one : placementOf(d.manifest.service, found->snapshot.desired))
      if (found->behind.contains(one.instance)) stale.insert(one);
  const Result<void> done = found.and_then(
      [&](Staleness& it) { return dry_run ? Result<void>() : followEndpoints(d, it); });
  if (done && !dry_run)  // an instance that is down may fail to follow without an error
    std::erase_if(stale, [&](const Placed& one) { return found->behind.contains(one.instance); });
  if (done) return Reconfigured{stale, found->is_unrenderable, found->is_deferred};
  const Error& error = done.error();
  // The holder of the lock reconfigures it when its command ends.
  if (error.code == Code::kLocked && d.why == Why::kLookedFor) return Reconfigured{{}, false, true};
  if (d.why == Why::kProposed && !waitsForNext(error.code))
    return fail(
        Code::kFailed,
        "{} does not run with the new endpoints: {}\n  Mend that, or stop it to go on without it",
        d.manifest.service, error.message);
  d.operation.events.warning(
      d.manifest.service.str(),
      found && found->behind.empty()
          ? "has the new endpoints, and was not seen ready with them: " + error.message
          : fmt::format(
                "was not brought up to date with new endpoints, the next command tries again{}: {}",
                found ? " with " + foldNames(found->behind) : "", error.message));
  return Reconfigured{{}, !waitsForNext(error.code)};
}

}  // namespace

Result<void> reconfigureDependents(Operation& operation, const ServiceName& service, Why why) {
  CCTL_TRY(const ServiceMap* deployed, servicesAsDeployed(operation));
  const ServiceMap& services = *deployed;
  // Restarts come last: they are changes themselves, and a service that depends on both would
  // follow this change as its `on_change` says for the other.
  for (const OnChange action : {OnChange::kNone, OnChange::kReload, OnChange::kRestart})
    for (const ServiceName& name : directDependants(services, service))
      if (actionFor(services.at(name), service) == action)
        CCTL_CHECK(reconfigureOne({operation, services.at(name), action, why}, false));
  return {};
}

Reconfigured reconfigureDependent(Operation& operation, const Manifest& manifest, bool dry_run) {
  constexpr int kMostTurns = 5;
  // It is not known which dependency has changed.
  Dependent d{operation, manifest, OnChange::kNone, Why::kLookedFor};
  for (const ServiceName& needed : manifest.depends_on)
    d.action = std::max(d.action, actionFor(manifest, needed));
  Reconfigured all;
  // A command that changed a dependency while this one was locked has left that to us.
  for (int turn = 0; turn < kMostTurns; ++turn) {
    const Result<Reconfigured> more = reconfigureOne(d, dry_run);
    all.instances.insert(more->instances.begin(), more->instances.end());
    all.is_unfit = more->is_unfit;
    all.was_locked = more->was_locked;
    if (more->instances.empty() || dry_run) break;
  }
  return all;
}

}  // namespace cctl::ops

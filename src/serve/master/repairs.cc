#include "serve/master/repairs.h"

#include <algorithm>

#include "ops/engine/recover.h"

namespace cctl::serve {
namespace {

constexpr Millis kFirstBackoff{2'000};
constexpr Millis kLongestBackoff{60'000};
constexpr Millis kRetryLocked{500};
constexpr Millis kRetrySpec{5'000};
constexpr Millis kLocksEvery{2'000};
// The model may be a moment behind a command that has just ended.
constexpr Millis kDriftLasts{1'000};
constexpr int kFailoverCost = 25;  // in ordinary jobs

std::optional<Millis> earlierOf(std::optional<Millis> a, std::optional<Millis> b) {
  return a && b ? std::min(a, b) : a ? a : b;
}

}  // namespace

void Repairs::Backoff::fail(Millis now) {
  interval = std::clamp(interval * 2, kFirstBackoff, kLongestBackoff);
  not_before = now + interval;
}

Repairs::Progress& Repairs::progressOf(const ServiceName& service) {
  const std::lock_guard lock(mutex_);
  return progress_[service];
}

void Repairs::consider(const ServiceName& service, Millis delay) {
  context_.slow_jobs.post("repair " + service.str(), delay, [this, service] { maintain(service); });
}

void Repairs::maintain(const ServiceName& name) {
  const std::shared_ptr<const ServiceView> known = context_.model.service(name);
  const ServiceView undeployed;  // its first deploy may have left a lock
  const ServiceView& service = known ? *known : undeployed;
  std::shared_ptr<const Manifest> manifest;
  Again again;
  // Every master loads the manifest: the hosts that have it may be gone when it comes to lead.
  if (!service.desired.spec_digest.empty()) {
    manifest = manifests_.load(name, service.desired).value_or(nullptr);
    if (!manifest) again = kRetrySpec;
  }
  if (const std::shared_ptr<Term> term = context_.campaign.term()) {
    again = earlierOf(again, recoverIfNeeded(term, name, service));
    if (manifest && manifest->failover)
      again = earlierOf(again, failOverIfDue(term, *manifest, service));
  }
  if (again) consider(name, *again);
}

Repairs::Again Repairs::failOverIfDue(const std::shared_ptr<Term>& term, const Manifest& manifest,
                                      const ServiceView& service) {
  const Losses losses = hosts_.losses();
  std::set<HostName> down;
  for (const auto& [host, silence] : losses.silence) down.insert(host);
  const Placement lost = ops::findLostInstances(manifest.service, service.desired, down);
  Progress& progress = progressOf(manifest.service);
  if (lost.empty()) {
    progress.failover = {};
    progress.failed_on.clear();
    progress.last_problem.clear();
  }
  if (lost.empty() || !losses.may_move) return std::nullopt;
  if (const Millis wait = progress.failover.not_before - context_.runtime.now(); wait > Millis(0))
    return wait;
  std::set<HostName> due;
  Again again;
  for (const Placed& one : lost) {
    const Millis left = manifest.failover->after - losses.silence.at(one.host);
    if (left > Millis(0))
      again = earlierOf(again, left);
    else
      due.insert(one.host);
  }
  if (due.empty()) return again;
  const Result<ops::FailoverOutcome> outcome = failOver(term, manifest.service, std::move(due));
  if (!outcome && outcome.error().code == Code::kLocked) return kRetryLocked;
  if (!term->cancel.cancelled()) report(manifest.service, lost.front().instance, outcome);
  // The visit reads the new placement, and then comes here again.
  context_.revisit(manifest.service, Millis(0));
  if (!outcome || outcome->moved.empty() || !outcome->failures.empty() || !outcome->stuck.empty())
    progress.failover.fail(context_.runtime.now());
  return std::nullopt;
}

Result<ops::FailoverOutcome> Repairs::failOver(const std::shared_ptr<Term>& term,
                                               const ServiceName& service,
                                               std::set<HostName> lost) {
  context_.budget.spend(kFailoverCost);
  MasterOperation operation(context_, term, "clusterctl serve (failover)");
  operation->deployed = manifests_.all();
  ops::FailoverRequest request{service, std::move(lost), progressOf(service).failed_on};
  request.seen_specs = reports_.specsOf(service);
  {
    const std::lock_guard lock(mutex_);
    request.load = reserved_;
  }
  for (const auto snapshot = context_.model.snapshot();
       const auto& [name, host] : snapshot->hosts) {
    if (host->state != HostState::kUp) request.closed.insert(name);
    request.load[name] += static_cast<int>(host->instances.size());
  }
  std::vector<Move> planned;
  request.on_planned = [&](const std::vector<Move>& moves) { reserve(planned = moves, 1); };
  request.on_published = [&] { context_.revisit(service, Millis(0)); };
  Result<ops::FailoverOutcome> outcome = ops::failOver(*operation, request);
  reserve(planned, -1);
  return outcome;
}

void Repairs::reserve(const std::vector<Move>& moves, int each) {
  const std::lock_guard lock(mutex_);
  for (const Move& move : moves) reserved_[move.to] += each;
}

void Repairs::report(const ServiceName& service, const InstanceId& first,
                     const Result<ops::FailoverOutcome>& outcome) {
  Progress& progress = progressOf(service);
  const auto complain = [&](const HostName& host, const InstanceId& id, const std::string& text) {
    if (std::exchange(progress.last_problem, text) != text)
      context_.announce("failover-failed", host, id,
                        "failover failed, and will be retried: " + text);
  };
  if (!outcome) return complain({}, first, outcome.error().message);
  for (const Move& move : outcome->moved)
    context_.announce("failover", move.to, move.id,
                      fmt::format("failed over to {}, because {} is down", move.to, move.from));
  for (const ops::InstanceFailure& failure : outcome->failures) {
    complain(failure.host, failure.id, fmt::format("on {}: {}", failure.host, failure.problem));
    progress.failed_on.insert(failure.host);
  }
  if (outcome->stuck.empty()) return;
  const Placed& stuck = outcome->stuck.front();
  if (progress.failed_on.empty())
    complain(stuck.host, stuck.instance, "no other host of its `place` can take it");
  progress.failed_on.clear();
}

Repairs::Again Repairs::recoverIfNeeded(const std::shared_ptr<Term>& term, const ServiceName& name,
                                        const ServiceView& service) {
  Progress& progress = progressOf(name);
  const ops::Snapshot snapshot = reports_.snapshotOf(name, service);
  const bool has_stale_lock = progress.has_stale_lock.exchange(false);
  const bool is_interrupted = has_stale_lock || (!service.desired.rolling_to.empty() &&
                                                 ops::isRecoverable(snapshot).value_or(false));
  if (!is_interrupted && ops::describeDrift(snapshot, ops::findDrift(snapshot)).empty()) {
    progress.drifts_since.reset();
    progress.recovery = {};
    return std::nullopt;
  }
  const Millis now = context_.runtime.now();
  if (!has_stale_lock) {
    const auto lock = ops::readLock(context_.registers, name.str());
    if (!lock || *lock || !progress.drifts_since) progress.drifts_since = now;
    const Millis due = std::max(*progress.drifts_since + kDriftLasts, progress.recovery.not_before);
    if (due > now) return due - now;
  }
  const Result<void> done = recover(term, snapshot, is_interrupted);
  if (!done && done.error().code != Code::kLocked)
    context_.log(fmt::format("{}: recovery failed: {}", name, done.error().message));
  progress.recovery.fail(context_.runtime.now());  // reset as soon as nothing is left to repair
  context_.revisit(name, Millis(0));
  return std::nullopt;
}

Result<void> Repairs::recover(const std::shared_ptr<Term>& term, const ops::Snapshot& snapshot,
                              bool is_interrupted) {
  MasterOperation operation(context_, term, "clusterctl serve (recovery)");
  operation->deployed = manifests_.all();
  if (is_interrupted) return ops::recover(*operation, "sync", snapshot.service);
  std::vector<HostName> hosts;
  for (const auto& [host, state] : snapshot.hosts) hosts.push_back(host);
  ops::HostErrors unreachable;
  CCTL_TRY(const std::vector<std::string> lines,
           ops::repairDrift(*operation, snapshot.service,
                            ops::connectedOf(operation->fleet, hosts, unreachable)));
  for (const std::string& line : lines) context_.log(line);
  if (!lines.empty()) reconfigureDependants(snapshot.service, Millis(0));
  return {};
}

void Repairs::reconfigureDependants(const ServiceName& service, Millis delay) {
  context_.slow_jobs.post("dependants " + service.str(), delay, [this, service] {
    const std::shared_ptr<Term> term = context_.campaign.term();
    if (!term) return;
    MasterOperation operation(context_, term, "clusterctl serve");
    operation->deployed = manifests_.all();
    ops::refreshDependants(*operation, service);
  });
}

void Repairs::reconfigureStale() {
  context_.slow_jobs.post("stale dependants", kDriftLasts, [this] {
    const std::shared_ptr<Term> term = context_.campaign.term();
    if (!term) return;
    MasterOperation operation(context_, term, "clusterctl serve");
    operation->deployed = manifests_.all();
    for (const InstanceId& id : ops::refreshStale(*operation, false))
      context_.log(fmt::format("{}: reconfigured, because it had old endpoints", id));
  });
}

void Repairs::watchLocks(Millis delay) {
  context_.quick_jobs.post("locks", delay, [this] {
    watchLocks(kLocksEvery);
    const std::shared_ptr<Term> term = context_.campaign.term();
    if (!term) return;
    MasterOperation operation(context_, term, "clusterctl serve");
    const auto locks = ops::findStaleLocks(*operation);
    if (!locks) return;
    for (const ops::LockState& lock : *locks) {
      progressOf(ServiceName(lock.service)).has_stale_lock = true;
      consider(ServiceName(lock.service));
    }
  });
}

}  // namespace cctl::serve

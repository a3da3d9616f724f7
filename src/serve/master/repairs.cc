#include "serve/master/repairs.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/core/new_record.h"
#include "ops/engine/dependants.h"
#include "ops/plan/targets.h"
#include "ops/serving/withdrawals.h"

namespace cctl::serve {
namespace {

using ops::Drift;
using ops::Wrong;
using ObstacleKind = ops::FailoverObstacle::Kind;
using Differences = std::vector<Drift>;

constexpr Millis kFirstBackoff{2'000};
constexpr Millis kLongestBackoff{30'000};
// Each further try on a bad host holds the lock, and adds an entry to the history.
constexpr Millis kFirstRetry{15'000};
constexpr Millis kLongestRetry = std::chrono::minutes(15);
constexpr Millis kRetryLocked{500};
constexpr Millis kRetryRestored{5'000};
constexpr Millis kRetrySpec{5'000};
constexpr Millis kSweepEvery{2'000};
// The model may be a moment behind a command that has just ended.
constexpr Millis kRepairAfter{1'000};
constexpr Millis kProblemAfter{5'000};
// A dependent service is not reconfigured for an instance that is back within this time.
constexpr Millis kDependantsAfter{2'000};
constexpr int kFailoverCost = 25;  // in ordinary jobs
constexpr size_t kStagingChecksPerSweep = 64;

Repairs::Again earlierOf(Repairs::Again a, Repairs::Again b) {
  return a && b ? std::min(a, b) : a ? a : b;
}

Repairs::Again nextDue(const Differences& found, const std::set<Wrong>& kinds) {
  Repairs::Again again;
  for (const Drift& one : found)
    if (kinds.contains(one.kind) && one.due_in > Millis(0)) again = earlierOf(again, one.due_in);
  return again;
}

const char* reasonText(ops::Sight because) {
  switch (because) {
    case ops::Sight::kReady:
      return "it is ready on";
    case ops::Sight::kHostDown:
      return "its host is down:";
    case ops::Sight::kFailing:
      return "it crashed or failed its check on";
    case ops::Sight::kLapsed:
      return "it fails its readiness check on";
    case ops::Sight::kRestartDue:
      return "it is to restart for its memory on";
    case ops::Sight::kBackupDue:
      return "it is to stop for its backup on";
    case ops::Sight::kPassed:
      return "a recovery could not replace it on";
    default:
      return "it does not run on";
  }
}

std::string lossText(const ops::Snapshot& snapshot, const HostName& host) {
  return snapshot.lost.contains(host) ? fmt::format("{} is down", host)
                                      : fmt::format("it answers no witness on {}", host);
}

std::string healthText(const ops::Snapshot& snapshot, const Drift& change) {
  if (change.endpoint->silent)
    return fmt::format("{}: stays published as the last endpoint, although {}", change.id,
                       lossText(snapshot, change.host));
  if (change.because == ops::Sight::kHostDown && !snapshot.lost.contains(change.host))
    return fmt::format("{}: published as unhealthy, because {}", change.id,
                       lossText(snapshot, change.host));
  return fmt::format("{}: published as {}, because {} {}", change.id,
                     endpointStateName(change.endpoint->state), reasonText(change.because),
                     change.host);
}

std::string stuckText(const ops::FailoverOutcome& outcome) {
  return fmt::format("no other host of its `place` can take it ({})", outcome.why_stuck);
}

bool isAnyAbsent(const ops::Snapshot& snapshot) {
  return std::ranges::any_of(snapshot.published, [&](const Endpoint& one) {
    const auto host = snapshot.hosts.find(one.host);
    return one.state == EndpointState::kReady && host != snapshot.hosts.end() &&
           ops::sightOf(one, host->second.instances) == ops::Sight::kAbsent;
  });
}

bool hasPassedEndpoint(const ops::Snapshot& snapshot) {
  return std::ranges::any_of(snapshot.published, [&](const Endpoint& one) {
    return one.state == EndpointState::kReady &&
           ops::wasPassedByRecovery(snapshot.desired, one.instance.index) &&
           ops::canSparePassed(snapshot);
  });
}

// The lock matters only for an absent instance and for a turn to restart, so a crash is published
// without that read.
bool healthNeedsLock(const ops::Snapshot& snapshot) {
  return isAnyAbsent(snapshot) || ops::awaitsTurn(snapshot) || hasPassedEndpoint(snapshot);
}

std::optional<HostName> dataHostIn(const ClusterSnapshot& cluster, const ops::Desired& guest) {
  const auto owner = cluster.services.find(ServiceName(guest.data_of));
  return owner != cluster.services.end() ? ops::dataHostOf(owner->second->desired) : std::nullopt;
}

std::vector<HostName> hostsOf(const ops::Snapshot& snapshot) {
  std::vector<HostName> hosts;
  hosts.reserve(snapshot.hosts.size());
  for (const auto& [host, state] : snapshot.hosts) hosts.push_back(host);
  if (snapshot.data_host && !snapshot.hosts.contains(*snapshot.data_host))
    hosts.push_back(*snapshot.data_host);
  return hosts;
}

}  // namespace

Millis Repairs::Backoff::waitFor(const Differences& due, Millis now) {
  std::set<std::string> current;
  for (const Drift& one : due) current.insert(one.key());
  if (current.empty() || !std::includes(keys.begin(), keys.end(), current.begin(), current.end()))
    *this = {};
  keys = std::move(current);
  return std::max(Millis(0), not_before - now);
}

void Repairs::Backoff::fail(Millis now, bool only_retries) {
  interval = only_retries ? std::clamp(interval * 2, 2 * kFirstRetry, kLongestRetry)
                          : std::clamp(interval * 2, kFirstBackoff, kLongestBackoff);
  not_before = now + interval;
}

ops::RepairScope Repairs::scopeOf(std::set<Wrong> kinds) const {
  for (const Wrong kind : context_.ignored) kinds.erase(kind);
  return {std::move(kinds), true};
}

ops::Snapshot Repairs::snapshotOf(const ServiceName& name, const ServiceView& service) {
  ops::Snapshot snapshot = reports_.snapshotOf(name, service);
  if (!service.desired.data_of.empty())
    if (const auto owner = context_.model.service(ServiceName(service.desired.data_of)))
      ops::addOwnerOfData(owner->desired, snapshot);
  snapshot.lost = hosts_.losses().hosts;
  snapshot.witnessed = witnesses_.findingsOf(name);
  const std::lock_guard lock(mutex_);
  snapshot.lapses = lapses_[name].observe(snapshot, context_.runtime.now());
  return snapshot;
}

Result<void> Repairs::readLockInto(ops::Snapshot& snapshot) const {
  CCTL_TRY(const auto lock, ops::readLock(context_.registers, snapshot.service.str()));
  const bool is_stale =
      lock && ops::isLeftBehind(*lock, masterIdentity(context_.campaign.term().get()));
  snapshot.lock = is_stale ? ops::LockStatus::kStale
                  : lock   ? ops::LockStatus::kLive
                           : ops::LockStatus::kFree;
  return {};
}

bool Repairs::hasHealthWork(const ServiceName& name, const ServiceView& service) {
  if (!context_.campaign.term()) return false;
  ops::Snapshot snapshot = snapshotOf(name, service);
  snapshot.lock = ops::LockStatus::kLive;
  return healthNeedsLock(snapshot) ||
         std::ranges::any_of(ops::findDifferences(snapshot, nullptr),
                             [](const Drift& one) { return one.kind == Wrong::kHealth; });
}

Result<Repairs::Again> Repairs::publishHealth(const ServiceName& name, const ServiceView& service) {
  const std::shared_ptr<Term> term = context_.campaign.term();
  if (!term) return Again();
  ops::Snapshot snapshot = snapshotOf(name, service);
  snapshot.lock = ops::LockStatus::kLive;
  const bool needs_lock = healthNeedsLock(snapshot);
  if (needs_lock) CCTL_CHECK(readLockInto(snapshot));
  const ops::RepairPolicy policy{scopeOf({Wrong::kHealth})};
  const Differences found = ops::findDifferences(snapshot, nullptr);
  if (ops::dueRepairs(found, policy.scope).empty())
    return earlierOf(nextDue(found, policy.scope.kinds),
                     needs_lock ? Again(kRetryLocked) : Again());
  // Hosts ignore the writes to a restored registry, and enough of them would hide that it is older.
  if (const uint64_t on_hosts = context_.pusher.highestOnHosts(name);
      on_hosts > snapshot.endpoints_revision) {
    CCTL_TRY(const ServiceEndpoints stored, ops::readEndpoints(context_.registers, name));
    return stored.revision < on_hosts ? kRetryRestored : Millis(0);
  }

  MasterOperation operation(context_, term, "clusterctl serve");
  operation->deployed = std::make_shared<const ServiceMap>();  // health needs no manifest
  CCTL_TRY(const ops::Reconciled done, ops::reconcile(*operation, snapshot, policy));
  if (done.repaired.empty()) return Millis(0);  // another writer was faster
  CCTL_TRY(const ServiceEndpoints written, ops::readEndpoints(context_.registers, name));
  context_.pusher.offer(name, written);
  std::vector<std::string> lost;
  for (const Drift& change : done.repaired) {
    context_.log(healthText(snapshot, change));
    if (change.because == ops::Sight::kHostDown)
      lost.push_back(fmt::format("{} withdrawn: {}", change.id, lossText(snapshot, change.host)));
  }
  reconfigureDependants(name, lost.empty() ? kDependantsAfter : Millis(0));
  if (!lost.empty())
    context_.quick_jobs.post(
        fmt::format("history {} {}", name, written.revision), Millis(0), [this, term, name, lost] {
          MasterOperation recording(context_, term, "clusterctl serve");
          ops::addToHistory(*recording, name, ops::newRecord(*recording, "host-down", randomHex(8)),
                            {ops::Ending::kDone, fmt::format("{}", fmt::join(lost, "; "))});
        });
  return Millis(0);
}

void Repairs::consider(const ServiceName& service, Millis delay) {
  context_.slow_jobs.post("repair " + service.str(), delay, [this, service] { maintain(service); });
}

void Repairs::maintain(const ServiceName& name) {
  const std::shared_ptr<const ServiceView> known = context_.model.service(name);
  const ServiceView undeployed;  // its first deploy may have left a lock
  const ServiceView& service = known ? *known : undeployed;
  std::unique_lock lock(mutex_);
  Attempts& attempts = attempts_[name];
  const Due due = due_[name];
  due_[name].has_stale_lock = due_[name].checks_details = false;
  lock.unlock();
  if (std::exchange(attempts.spec_digest, service.desired.spec_digest) !=
      service.desired.spec_digest) {
    attempts.tried.clear();
    obstacles_.removeIf(name, [](const auto& one) { return one.kind == ObstacleKind::kUnstaged; });
  }

  // Every master loads the manifest: the hosts that have it may be gone when it comes to lead.
  const bool has_spec = !service.desired.spec_digest.empty();
  const std::shared_ptr<const Manifest> manifest = loadManifest(name, service.desired, attempts);
  context_.model.setManifest(name, manifest);
  Again again = has_spec && !manifest ? Again(kRetrySpec) : Again();

  ops::Snapshot snapshot = snapshotOf(name, service);
  // The end of the owner's rollback changes nothing of a guest that waits for it.
  if (!snapshot.owner_returns_to.empty()) again = earlierOf(again, kRepairAfter);
  Differences found = ops::findDifferences(snapshot, manifest.get());
  const auto is_health = [](const Drift& one) {
    return one.kind == Wrong::kHealth || one.kind == Wrong::kAddress;
  };
  if (due.has_stale_lock || due.checks_details || isAnyAbsent(snapshot) ||
      !std::ranges::all_of(found, is_health)) {
    if (!readLockInto(snapshot)) snapshot.lock = ops::LockStatus::kLive;
    if (snapshot.lock != ops::LockStatus::kFree)
      found = ops::findDifferences(snapshot, manifest.get());
    if (snapshot.lock == ops::LockStatus::kLive) again = earlierOf(again, kRepairAfter);
  }
  const std::shared_ptr<Term> term = context_.campaign.term();
  if (!term || !has_spec || (manifest && manifest->depends_on.empty()))
    attempts.stale_renderings.clear();
  again = earlierOf(again, showLasting(name, found, attempts));
  if (term) {
    again = earlierOf(again, failOver(term, snapshot, found, attempts));
    again = earlierOf(again, repair(term, snapshot, found, attempts));
    if (manifest && due.checks_details && snapshot.lock == ops::LockStatus::kFree)
      repairDetails(term, *manifest, due.inputs, attempts);
  }
  if (again) consider(name, *again);
}

std::shared_ptr<const Manifest> Repairs::loadManifest(const ServiceName& name,
                                                      const ops::Desired& desired,
                                                      Attempts& attempts) {
  Result<std::shared_ptr<const Manifest>> manifest = std::shared_ptr<const Manifest>();
  if (!desired.spec_digest.empty()) manifest = manifests_.load(name, desired);
  const Millis now = context_.runtime.now();
  attempts.lacks_spec_since =
      manifest ? std::nullopt : std::optional(attempts.lacks_spec_since.value_or(now));
  if (!context_.campaign.term()) return manifest.value_or(nullptr);
  std::optional<ObstacleKind> lasting;
  if (!manifest && now - *attempts.lacks_spec_since >= kProblemAfter) {
    const Code code = manifest.error().code;
    lasting = code == Code::kNotFound || code == Code::kUnreachable ? ObstacleKind::kMissingSpec
                                                                    : ObstacleKind::kUnreadableSpec;
    obstacles_.add({.kind = *lasting, .service = name.str(), .why = manifest.error().message});
  }
  obstacles_.removeIf(name, [&](const ops::FailoverObstacle& one) {
    return one.kind != lasting &&
           (one.kind == ObstacleKind::kMissingSpec || one.kind == ObstacleKind::kUnreadableSpec);
  });
  return manifest.value_or(nullptr);
}

Repairs::Again Repairs::showLasting(const ServiceName& name, const Differences& found,
                                    Attempts& attempts) {
  const Millis now = context_.runtime.now();
  const std::map<std::string, Millis> before = std::exchange(attempts.since, {});
  Differences all = found;  // an instance's first difference becomes its problem
  all.insert(all.end(), attempts.stale_renderings.begin(), attempts.stale_renderings.end());
  std::vector<LastingDifference> lasting;
  Again again;
  for (const Drift& one : all) {
    const auto seen = before.find(one.key());
    const Millis since = attempts.since[one.key()] = seen == before.end() ? now : seen->second;
    if (!isProblem(one)) continue;
    if (now - since >= kProblemAfter)
      lasting.push_back({one, context_.runtime.clock->wall() - (now - since)});
    else
      again = earlierOf(again, since + kProblemAfter - now);
  }
  context_.model.setDifferences(name, std::move(lasting));
  return again;
}

Repairs::Again Repairs::failOver(const std::shared_ptr<Term>& term, const ops::Snapshot& snapshot,
                                 const Differences& found, Attempts& attempts) {
  ops::RepairPolicy policy{scopeOf({Wrong::kLost, Wrong::kGivenUp}), "failover"};
  obstacles_.removeIf(snapshot.service, [&](const ops::FailoverObstacle& one) {
    return one.kind == ObstacleKind::kFailedFailover &&
           std::ranges::none_of(found, [&](const Drift& lasting) {
             return policy.scope.kinds.contains(lasting.kind) && lasting.id.index == one.index &&
                    lasting.host.str() == one.host;
           });
  });
  Differences due = ops::dueRepairs(found, policy.scope);
  std::erase_if(due, [&](const auto& one) {
    if (one.kind == Wrong::kGivenUp) return attempts.tried.contains(one.id);
    return !snapshot.lost.contains(one.host) && hosts_.unheard().is_braked;
  });
  const Millis wait = attempts.failover.waitFor(due, context_.runtime.now());
  const Again later = nextDue(found, {Wrong::kLost});
  if (due.empty()) {
    attempts.failed_on.clear();
    attempts.last_problem.clear();
  }
  if (due.empty() || !hosts_.losses().may_move) return later;
  if (snapshot.lock == ops::LockStatus::kLive) return kRetryLocked;
  if (wait > Millis(0)) return earlierOf(later, wait);

  context_.budget.spend(kFailoverCost);
  MasterOperation operation(context_, term, "clusterctl serve (failover)");
  operation->deployed = manifests_.all();
  // A loss needs no host's report, which keeps the failover of a large service cheap.
  const bool is_plain =
      snapshot.lock == ops::LockStatus::kFree && snapshot.desired.rolling_to.empty();
  const bool only_losses =
      std::ranges::all_of(due, [](const auto& one) { return one.kind == Wrong::kLost; });
  if (!is_plain)
    policy.scope.kinds.merge(scopeOf({Wrong::kUnrecordedMove, Wrong::kUnpublished, Wrong::kOrphan,
                                      Wrong::kNotStarted, Wrong::kInterrupted})
                                 .kinds);
  policy.hosts = is_plain && only_losses ? std::vector<HostName>() : hostsOf(snapshot);
  policy.complete = [this](ops::Snapshot& again) {
    again.lost = hosts_.losses().hosts;
    if (!hosts_.unheard().is_braked) again.witnessed = witnesses_.findingsOf(again.service);
  };
  policy.failover = failoverSetting(snapshot.service, attempts);
  const Result<ops::Reconciled> done = ops::lockAndReconcile(*operation, snapshot.service, policy);
  reservations_.release(snapshot.service);
  if (!done && done.error().code == Code::kLocked) return kRetryLocked;
  if (!term->cancel.cancelled()) {
    recordFailures(due, done, attempts);
    report(due.front().id, done, attempts);
  }
  if (done && !done->failover.moved.empty()) reconfigureDependants(snapshot.service, Millis(0));
  attempts.failover.fail(context_.runtime.now());  // in case the differences last
  context_.revisit(snapshot.service, Millis(0));
  return later;
}

ops::FailoverSetting Repairs::failoverSetting(const ServiceName& service,
                                              const Attempts& attempts) {
  ops::FailoverSetting setting{attempts.failed_on, reports_.specsOf(service), attempts.tried,
                               reports_.jobReportsOf(service)};
  setting.reserve = [this](const std::set<HostName>& drained,
                           const ops::FailoverSetting::Choose& choose) {
    reservations_.reserve(manifests_.loaded(), drained, choose);
  };
  setting.on_replaced = [this](const Move& move) { departures_.add(move); };
  setting.on_published = [this, service] { context_.revisit(service, Millis(0)); };
  return setting;
}

// After a failure on each possible host, that failure says more than that no host is left.
void Repairs::recordFailures(const Differences& due, const Result<ops::Reconciled>& done,
                             const Attempts& attempts) {
  for (const Drift& one : due) {
    std::string why = done ? "" : done.error().message;
    if (done) {
      const ops::FailoverOutcome& outcome = done->failover;
      if (attempts.failed_on.empty() &&
          std::ranges::count(outcome.stuck, one.id, &Placed::instance) > 0)
        why = stuckText(outcome);
      for (const ops::InstanceFailure& failure : outcome.failures)
        if (failure.id == one.id)
          why = fmt::format("its replacement on {} failed: {}", failure.host, failure.problem);
    }
    if (!why.empty())
      obstacles_.add({.kind = ObstacleKind::kFailedFailover,
                      .service = one.id.service.str(),
                      .index = one.id.index,
                      .host = one.host.str(),
                      .why = why});
  }
}

// A single failure is no obstacle yet. Nor is that of a host which has a problem of its own.
void Repairs::recordStaging(const ServiceName& name, const std::vector<HostName>& candidates,
                            const ops::Reconciled& staged, Attempts& attempts) {
  std::map<HostName, std::string> failed;
  for (const ops::InstanceFailure& failure : staged.failures)
    if (const auto host = context_.model.host(failure.host);
        host && host->state == HostState::kUp && !host->figures.isDiskFull())
      failed.emplace(failure.host, failure.problem);
  for (const HostName& host : candidates) {
    if (!failed.contains(host)) {
      attempts.failed_staging.erase(host);
      obstacles_.removeIf(name, [&](const ops::FailoverObstacle& one) {
        return one.kind == ObstacleKind::kUnstaged && one.host == host.str();
      });
    } else if (!attempts.failed_staging.insert(host).second) {
      obstacles_.add({.kind = ObstacleKind::kUnstaged,
                      .service = name.str(),
                      .host = host.str(),
                      .why = failed.at(host)});
    }
  }
}

void Repairs::report(const InstanceId& first, const Result<ops::Reconciled>& done,
                     Attempts& attempts) {
  const auto complain = [&](const HostName& host, const InstanceId& id, const std::string& text) {
    if (std::exchange(attempts.last_problem, text) != text)
      context_.announce("failover-failed", host, id,
                        "failover failed, and will be retried: " + text);
  };
  if (!done) return complain({}, first, done.error().message);
  const ops::FailoverOutcome& outcome = done->failover;
  attempts.tried.insert(outcome.given_up.begin(), outcome.given_up.end());
  // The alert of a move off a down host comes from AlertLedger::reportFailovers(). Both kinds of
  // alert have the host that the instance has left.
  for (const Move& move : outcome.moved)
    if (outcome.given_up.contains(move.id))
      context_.announce(
          "failover", move.from, move.id,
          fmt::format("failed over to {}, because it kept failing on {}", move.to, move.from),
          /*is_alert=*/true);
    else
      context_.announce(
          {.kind = "failover",
           .host = move.to.str(),
           .service = move.id.service.str(),
           .index = move.id.index,
           .text = outcome.unanswered.contains(move.id)
                       ? fmt::format("failed over to {}, because it answered no witness on {}",
                                     move.to, move.from)
                       : fmt::format("failed over to {}, because {} is down", move.to, move.from),
           .from = move.from.str()});
  for (const ops::InstanceFailure& failure : outcome.failures) {
    complain(failure.host, failure.id, fmt::format("on {}: {}", failure.host, failure.problem));
    // An untried host is worth a try at once.
    if (attempts.failed_on.insert(failure.host).second) attempts.failover.interval = Millis(0);
  }
  if (outcome.stuck.empty()) return;
  if (attempts.failed_on.empty())
    complain(outcome.stuck.front().host, outcome.stuck.front().instance, stuckText(outcome));
  attempts.failed_on.clear();
}

Repairs::Again Repairs::repair(const std::shared_ptr<Term>& term, const ops::Snapshot& snapshot,
                               const Differences& found, Attempts& attempts) {
  // An address comes from the inventory, whose edits a master never applies.
  ops::RepairPolicy policy{scopeOf(
      ops::everyKindExcept({Wrong::kLost, Wrong::kGivenUp, Wrong::kHealth, Wrong::kAddress}))};
  const Differences due = ops::dueRepairs(found, policy.scope);
  const Millis now = context_.runtime.now();
  Millis wait = attempts.repair.waitFor(due, now);
  if (due.empty()) return std::nullopt;
  Millis oldest = now;
  for (const Drift& one : due) oldest = std::min(oldest, attempts.since.at(one.key()));
  const bool only_retries = std::ranges::all_of(due, &Drift::is_retry);
  if (snapshot.lock != ops::LockStatus::kStale)
    wait = std::max(wait, oldest + (only_retries ? kFirstRetry : kRepairAfter) - now);
  if (wait > Millis(0)) return wait;

  MasterOperation operation(context_, term, "clusterctl serve (recovery)");
  operation->deployed = manifests_.all();
  policy.hosts = hostsOf(snapshot);
  const Result<ops::Reconciled> done = ops::reconcile(*operation, snapshot, policy);
  if (!done)
    context_.log(fmt::format("{}: recovery failed: {}", snapshot.service, done.error().message));
  if (done && !done->repaired.empty()) {
    for (const std::string& line : ops::repairLines(done->repaired)) context_.log(line);
    reconfigureDependants(snapshot.service, Millis(0));
  }
  attempts.repair.fail(context_.runtime.now(), only_retries);  // in case the differences last
  context_.revisit(snapshot.service, Millis(0));
  return std::nullopt;
}

void Repairs::repairDetails(const std::shared_ptr<Term>& term, const Manifest& manifest,
                            size_t inputs, Attempts& attempts) {
  const ServiceName& name = manifest.service;
  MasterOperation operation(context_, term, "clusterctl serve");
  operation->deployed = manifests_.all();
  std::unique_lock lock(mutex_);
  std::set<HostName>& suspects = suspects_[name];
  std::vector<HostName> candidates;
  while (!suspects.empty() && candidates.size() < kStagingChecksPerSweep)
    candidates.push_back(suspects.extract(suspects.begin()).value());
  lock.unlock();
  const auto run = [&](bool is_due, ops::RepairPolicy policy) {
    policy.scope.kinds = scopeOf(policy.scope.kinds).kinds;
    return is_due ? ops::observeAndReconcile(*operation, name, policy) : ops::Reconciled();
  };
  const auto staged = run(!candidates.empty(), ops::stagingPolicy(candidates));
  const auto followed =
      run(!manifest.depends_on.empty(), ops::followPolicy({ops::strongestAction(manifest)}));
  ops::reportFollowing(*operation, name, ops::Why::kLookedFor, followed);
  if (staged)
    for (const std::string& line : ops::repairLines(staged->repaired)) context_.log(line);
  if (staged && !staged->locked_by) recordStaging(name, candidates, *staged, attempts);
  if (followed) {
    for (const Drift& one : followed->repaired)
      context_.log(fmt::format("{}: reconfigured, because it had old endpoints", one.id));
    attempts.stale_renderings = followed->remaining;
    std::erase_if(attempts.stale_renderings,
                  [](const auto& one) { return one.kind != Wrong::kStaleRendering; });
    consider(name);
  }
  const bool was_locked =
      (staged && staged->locked_by) ||
      (followed && (followed->locked_by || followed->details.renderings.is_deferred));
  const bool is_clean = staged && followed && !was_locked && staged->failures.empty() &&
                        attempts.stale_renderings.empty();
  lock.lock();
  if (!staged || staged->locked_by) suspects.insert(candidates.begin(), candidates.end());
  if (staged)
    for (const ops::InstanceFailure& failure : staged->failures) suspects.insert(failure.host);
  if (is_clean) due_[name].checked = inputs;
  // A backoff could keep this check in step with the one that holds the lock.
  if (!is_clean && !was_locked)
    due_[name].not_before = context_.runtime.now() + kLongestBackoff / 2;
}

// A check is due once its inputs have been at rest for two sweeps. A command that changes a
// dependency reconfigures the service by itself, and may be vetoed by it.
void Repairs::findDueChecks() {
  const std::shared_ptr<const ServiceMap> manifests = manifests_.loaded();
  const auto cluster = context_.model.snapshot();
  const auto locks = ops::readAllLocks(context_.registers);
  if (!locks) return;
  const ops::Identity us = masterIdentity(context_.campaign.term().get());
  std::set<ServiceName> locked;
  const std::lock_guard guard(mutex_);
  for (const ops::LockState& lock : *locks) {
    if (!parseServiceName(lock.service)) continue;
    const ServiceName service(lock.service);
    locked.insert(service);
    if (!ops::isLeftBehind(lock, us)) continue;
    due_[service].has_stale_lock = true;
    consider(service);
  }
  for (const auto& [name, service] :
       cluster->services)  // an owner's move changes nothing of a guest
    if (const auto home = dataHostIn(*cluster, service->desired))
      for (const auto& [index, host] : service->desired.placement)
        if (host != home->str()) consider(name);
  size_t hosts = us.term;
  for (const auto& [name, host] : cluster->hosts)
    hosts = hosts * 31 + static_cast<size_t>(host->since.time_since_epoch().count());
  for (const auto& [name, manifest] : *manifests) {
    const auto service = cluster->services.find(name);
    if (service == cluster->services.end() || (manifest.depends_on.empty() && !manifest.failover))
      continue;
    Due& due = due_[name];
    size_t inputs = hosts * 31 + service->second->desired.revision;
    bool is_busy = locked.contains(name);
    for (const ServiceName& needed : manifest.depends_on) {
      const auto dependency = cluster->services.find(needed);
      inputs = inputs * 31 +
               (dependency == cluster->services.end() ? 0 : dependency->second->endpoints.revision);
      is_busy |= locked.contains(needed);
    }
    due.unchanged_sweeps =
        std::exchange(due.inputs, inputs) == inputs && !is_busy ? due.unchanged_sweeps + 1 : 0;
    const bool has_work =
        !suspects_[name].empty() || (!manifest.depends_on.empty() && due.checked != inputs);
    if (due.unchanged_sweeps < 2 || !has_work || due.not_before > context_.runtime.now()) continue;
    due.checks_details = true;
    consider(name);
  }
}

void Repairs::sweep(Millis delay) {
  context_.quick_jobs.post("sweep", delay, [this] {
    sweep(kSweepEvery);
    const std::shared_ptr<Term> term = context_.campaign.term();
    if (!term) return;
    findDueChecks();
    context_.slow_jobs.post("survey", Millis(0), [this, term] {
      keepers_.run(term);
      StagingSurvey::Suspects found = staging_.run(*term, *manifests_.loaded());
      // An earlier leader may have found these.
      for (const auto cluster = context_.model.snapshot(); const auto& one : *cluster->obstacles)
        if (one.kind == ObstacleKind::kUnstaged) found[ServiceName(one.service)].emplace(one.host);
      const std::lock_guard lock(mutex_);
      for (auto& [service, hosts] : found) suspects_[service].merge(hosts);
    });
  });
}

void Repairs::reconfigureDependants(const ServiceName& service, Millis delay) {
  context_.slow_jobs.post("dependants " + service.str(), delay, [this, service] {
    const std::shared_ptr<Term> term = context_.campaign.term();
    if (!term) return;
    MasterOperation operation(context_, term, "clusterctl serve");
    operation->deployed = manifests_.all();
    (void)ops::reconfigureDependents(*operation, service, ops::Why::kChanged);  // no veto
  });
}

}  // namespace cctl::serve

#include "ops/engine/change.h"

#include <span>

#include "base/digest.h"
#include "ops/core/new_record.h"
#include "ops/effects/effects.h"
#include "ops/engine/hung_hosts.h"
#include "ops/state/supervision.h"

namespace cctl::ops {

void addToHistory(Operation& operation, const ServiceName& service, ChangeRecord change,
                  const ChangeEnd& end, uint64_t likely_number) {
  HistoryEntry entry{likely_number, service, std::move(change), operation.runtime().wall(), end};
  if (auto added = appendHistory(operation.registers, std::move(entry)); !added)
    operation.events.warning(service.str(),
                             "not recorded in the history: " + added.error().message);
}

Result<std::unique_ptr<Change>> Change::begin(Operation& operation, const ChangeRequest& request) {
  std::unique_ptr<Change> change(new Change(operation));
  const auto locked = [&]() -> Result<void> {
    const std::string id = randomHex(8);
    for (const ServiceName& service : request.services)  // a set: in name order
      CCTL_CHECK(change->lock(request, service, id));
    if (operation.on_locked) CCTL_CHECK(operation.on_locked());
    // Once all are there: one that is let go before is left to whoever comes next, as it was.
    for (const auto& [service, lease] : change->leases_)
      if (lease->leftBehind()) CCTL_CHECK(change->takeOver(service, *lease));
    return change->awaitNotice(request);
  }();
  if (!locked) {
    change->open_.clear();  // nothing was done, so there is nothing to tell
    return fail(locked.error());
  }
  // The locks hold a failover up, so no wait for a host may outlast the leader's verdict.
  constexpr Millis kVerdictsEvery{1'000};
  if (operation.fleet.isWatched())
    change->verdicts_ = operation.runtime().every(kVerdictsEvery, [&operation] {
      for (const auto& [host, why] : findKnownDown(operation.registers))
        operation.fleet.abandonIfSilent(host, why);
      return true;
    });
  change->pings_ =
      watchForHungHosts(operation, [self = change.get()] { return self->is_impatient_.load(); });
  return change;
}

Result<void> Change::lock(const ChangeRequest& request, const ServiceName& service,
                          const std::string& id) {
  ChangeRecord record = newRecord(operation_, request.action, id);
  record.to = request.to;
  record.is_of_apply = request.is_of_apply;
  if (const auto versions = request.rollouts.find(service); versions != request.rollouts.end()) {
    record.from = versions->second.from;
    record.signed_by = versions->second.signed_by;
  }
  LockRequest wanted{service.str(), record, request.lock_wait, request.force,
                     &operation_.runtime()};
  wanted.queues = request.queues;
  wanted.takes_over = request.takes_over;
  wanted.may_displace = request.may_displace;
  CCTL_TRY(auto lease,
           Lease::acquire(operation_.registers, wanted, operation_.events, operation_.cancel));
  operation_.registers.guard(*lease);
  leases_[service] = std::move(lease);
  open_.insert(service);
  return {};
}

// Until its next heartbeat, a holder that still runs may write what this change has just changed.
Result<void> Change::awaitNotice(const ChangeRequest& request) {
  const bool is_forced = request.force || !request.takes_over.empty();
  for (const auto& [service, lease] : leases_)
    if (const auto& left = lease->leftBehind(); left && !isLeftBehind(*left, operation_.identity) &&
                                                (is_forced || yieldsToRecovery(left->holder))) {
      operation_.events.step(service.str(), "waits until the previous lock holder has noticed");
      return operation_.runtime().sleep(kNoticeTime, operation_.cancel);
    }
  return {};
}

Change::~Change() {
  verdicts_.reset();
  pings_.reset();
  finish({Ending::kFailed, "ended early"});
  for (const auto& [service, lease] : leases_) operation_.registers.release(*lease);
}

void Change::keepSnapshot(std::unique_ptr<CommandSnapshot> snapshot) {
  snapshot_ = std::move(snapshot);
  is_snapshot_current_ = true;
}

void Change::note(const ServiceName& service, const VersionChange& versions) {
  Lease& lease = *leases_.at(service);
  ChangeRecord record = lease.holder();
  record.from = versions.from;
  record.to = versions.to;
  record.signed_by = versions.signed_by;
  lease.note(record);
}

// Whoever takes a lock records the one that lost it, so one that lost its own is silent here. Where
// the registry was away for long, and is back, it may still be ours.
void Change::finish(const ServiceName& service, const ChangeEnd& end) {
  if (open_.erase(service) == 0) return;
  Lease& lease = *leases_.at(service);
  const uint64_t number =
      snapshot_ ? nextHistoryNumber(snapshot_->operation().registers, service).value_or(0) : 0;
  ChangeEnd whole = end;
  const std::vector<UncleanStop> unclean = operation_.unclean_stops->all();
  for (const UncleanStop& one : std::span(unclean).subspan(earlier_stops_))
    if (whole.ending == Ending::kDone && one.where.instance.service == service)
      whole = {Ending::kPartial,
               fmt::format("{} on {}: {}", one.where.instance, one.where.host, one.problem)};
  if (const std::string token = operation_.interrupted_by ? operation_.interrupted_by() : "";
      !token.empty() && whole.ending != Ending::kDone)
    whole.detail = fmt::format("the token {} has interrupted it: {}", token, whole.detail);
  if (lease.regain()) addToHistory(operation_, service, lease.holder(), whole, number);
}

void Change::finish(const ChangeEnd& end) {
  const std::set<ServiceName> rest = open_;  // of its own: each leaves open_ on the way
  for (const ServiceName& service : rest) finish(service, end);
}

Result<void> Change::takeOver(const ServiceName& service, Lease& lease) {
  const LockState& left = *lease.leftBehind();
  const Identity& us = operation_.identity;
  const std::string why = holderIsGone(left.holder.identity, us)
                              ? "its process ended before it was done"
                          : isLeftBehind(left, us) ? "it was silent for " + humanDuration(left.age)
                          : lease.holder().goesBack() ? "a rollback interrupted it"
                                                      : "it was still running";
  const ChangeEnd end{Ending::kInterrupted,
                      fmt::format("{}; its lock was taken by \"{}\"", why, operation_.command)};
  HistoryEntry entry{0, service, left.holder, operation_.runtime().wall(), end, us.text()};
  entry.is_ended_by_rollback = !isLeftBehind(left, us) && lease.holder().goesBack();
  const auto added = appendHistory(operation_.registers, std::move(entry));
  // A history that is damaged stays so: it must not keep everybody from the service.
  if (!added && added.error().code != Code::kCorrupt) return fail(added.error());
  if (!added)
    operation_.events.warning(service.str(),
                              "not recorded in the history: " + added.error().message);
  CCTL_CHECK(lease.recordedLeftBehind());
  return Effects(operation_, lease).fence();
}

Result<void> checkUnlocked(Operation& operation, const std::set<ServiceName>& services,
                           Millis lock_wait) {
  for (const ServiceName& service : services) {
    CCTL_TRY(const auto lock, readLock(operation.registers, service.str()));
    if (!lock) continue;
    if (isLeftBehind(*lock, operation.identity)) {
      operation.events.warning(
          service.str(), "would take over the lock that was left behind by " + describeLock(*lock));
      continue;
    }
    if (patienceFor(*lock, operation.identity, lock_wait) == Millis(0))
      return fail(heldBySomebody(*lock));
    operation.events.warning(service.str(), "would wait for " + describeLock(*lock));
  }
  return {};
}

}  // namespace cctl::ops

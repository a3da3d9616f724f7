#include "ops/engine/refresher.h"

#include <algorithm>
#include <csignal>

#include "model/core/node_set.h"
#include "ops/core/name_push.h"
#include "ops/core/serving.h"
#include "ops/engine/change.h"
#include "ops/engine/recording.h"

namespace cctl::ops {
namespace {

constexpr Millis kPollReadyEvery{100};
constexpr Millis kSettled{300};  // after a SIGHUP
// An instance that other endpoints killed, or these, may run with them for some seconds.
constexpr Millis kAccepted{10'000};
constexpr Millis kAcceptedEvery{500};
constexpr Millis kBusy{30'000};  // from the start of the operation that holds the lock

}  // namespace

bool waitsForNext(Code code) {
  switch (code) {
    case Code::kUnreachable:
    case Code::kTimeout:
    case Code::kUnknownOutcome:
    case Code::kLocked:
    case Code::kNoQuorum:
    case Code::kCancelled:
      return true;
    default:
      return false;
  }
}

Result<void> Refresher::run(std::vector<InstanceId>& found, bool dry_run) {
  CCTL_TRY(std::vector<Stale> stale, findStale(why_ != Why::kLookedFor));
  for (const Stale& one : stale) found.push_back(one.id);
  left_.emplace(found.begin(), found.end());
  if (dry_run) return {};
  CCTL_CHECK(leaveStopped(stale, operation_.registers.leaseOn(manifest_.service)));
  if (stale.empty() || operation_.starting.contains(manifest_.service)) return {};
  if (action_ == OnChange::kNone)
    return inBatches(stale, operation_.registers.leaseOn(manifest_.service));
  warnOfEmptyLists(stale);
  CCTL_CHECK(checkAccepted(stale));
  const bool restarts = action_ == OnChange::kRestart;
  const std::string action = restarts ? "on-change restart" : "on-change reload";
  // This very command is to do something to it, too, and may come to that much later.
  if (const Lease* ours = operation_.registers.leaseOn(manifest_.service))
    return runWithin(operation_, *ours, action, [&] { return underLock(stale, *ours); });
  const auto change = Change::begin(operation_, {action, {manifest_.service}, patience(), ""});
  // A new generation of it is under way, say: those that serve until then must know where to go.
  if (!change && change.error().code == Code::kLocked && !restarts && why_ != Why::kLookedFor)
    return inBatches(stale, nullptr);
  if (!change) return fail(change.error());
  Result<void> done = afterLocking(stale, (*change)->lease(manifest_.service));
  (*change)->finish(done ? ChangeEnd() : ChangeEnd::of(done.error()));
  return done;
}

// What was stopped without a quorum, or tried by another command, is known only now.
Result<void> Refresher::afterLocking(std::vector<Stale>& stale, const Lease& lease) {
  if (action_ == OnChange::kRestart) {
    std::set<HostName> hosts;
    for (const Placed& placed : placement_) hosts.insert(placed.host);
    CCTL_CHECK(recordObserved(operation_, {Effects(operation_, lease), hook_}, manifest_.service,
                              {hosts.begin(), hosts.end()}));
    CCTL_CHECK(pushMissingNames(operation_, {hosts.begin(), hosts.end()}));
  }
  CCTL_TRY(stale, findStale(false));
  CCTL_CHECK(leaveStopped(stale, &lease));
  CCTL_CHECK(checkAccepted(stale));
  return underLock(stale, lease);
}

std::string Refresher::describe(const Error& error) const {
  if (left_ && left_->empty())
    return "has the new endpoints, and was not seen ready with them: " + error.message;
  const std::vector<std::string> left = namesOf(left_.value_or(std::set<InstanceId>()));
  return fmt::format(
      "was not brought up to date with new endpoints, the next command tries again{}: {}",
      left.empty() ? "" : " with " + foldNodeSet(left), error.message);
}

void Refresher::warnOfEmptyLists(const std::vector<Stale>& stale) {
  if (action_ != OnChange::kReload || manifest_.check) return;  // a failed restart is noticed
  for (const Stale& one : stale)
    for (const ServiceName& service : one.emptied)
      if (operation_.reported->isNew(fmt::format("{} lacks {}", manifest_.service, service)))
        operation_.events.warning(manifest_.service.str(),
                                  fmt::format("its config now lists no endpoint of {}, and a "
                                              "program that rejects such a config keeps its "
                                              "old one unnoticed; add `check` to its manifest",
                                              service));
}

Millis Refresher::patience() const {
  if (action_ != OnChange::kRestart || why_ == Why::kLookedFor) return Millis(0);
  const auto lock = readLock(operation_.registers, manifest_.service.str()).value_or(std::nullopt);
  if (!lock) return kBusy;
  const auto held = operation_.runtime().wall() - lock->holder.began;
  return std::clamp(kBusy - std::chrono::duration_cast<Millis>(held), Millis(0), kBusy);
}

Result<void> Refresher::underLock(std::vector<Stale>& stale, const Lease& lease) {
  CCTL_CHECK(readServing());
  // What serves is touched once those are up that are not, or it is known that they cannot be.
  const auto rest = std::stable_partition(stale.begin(), stale.end(), [this](const Stale& one) {
    return !one.ready || hadRefused(one);
  });
  Result<void> done = inBatches({stale.begin(), rest}, &lease);
  if (done || sparesOthers(done.error()))
    if (auto others = inBatches({rest, stale.end()}, &lease); done || !others) done = others;
  if (done || waitsForNext(done.error().code)) return done;
  std::erase_if(stale,
                [this](const Stale& one) { return !one.is_lost || !left_->contains(one.id); });
  if (stale.empty()) return done;
  CCTL_CHECK(inBatches(stale, &lease));
  CCTL_CHECK(refuseEndpoints());
  return done;
}

// The instances on other hosts still follow, unless the change is about to be rolled back.
bool Refresher::sparesOthers(const Error& error) const {
  return error.code == Code::kUnreachable || error.code == Code::kTimeout ||
         (error.code == Code::kNoSpace && why_ != Why::kProposed);
}

bool Refresher::isLostOne(const Stale& one) { return one.is_lost; }

Result<void> Refresher::checkAccepted(const std::vector<Stale>& stale) {
  if (refused_ != digest_ || std::any_of(stale.begin(), stale.end(), isLostOne)) return {};
  Placement have = placement_;
  std::erase_if(have, [&](const Placed& placed) {
    return refused_by_.count(placed.instance.index) == 0 || isHeld(placed.instance) ||
           !operation_.fleet.await(placed.host) ||
           std::any_of(stale.begin(), stale.end(),
                       [&](const Stale& one) { return one.id == placed.instance; });
  });
  if (have.empty()) return {};
  CCTL_TRY(const bool accepted, staysReady(have));
  for (const Placed& placed : have)
    if (accepted) refused_by_.erase(placed.instance.index);
  if (accepted) return {};
  std::vector<std::string> names;
  for (const Placed& placed : have) names.push_back(placed.instance.text());
  return fail(
      Code::kFailed,
      "{0} did not stay ready with them, so the others keep the old ones until it does; "
      "'clusterctl restart {0}' once it is fixed, or 'clusterctl stop {0}' to go on without it",
      foldNodeSet(names));
}

Result<bool> Refresher::staysReady(const Placement& placement) {
  const Millis enough = std::max(kAccepted, manifest_.upgrade.observe);
  std::optional<Millis> ready = allReadyFor(placement);
  if (!ready || enough - *ready > kAccepted) return false;
  const Timer end(operation_.runtime(), enough - *ready);
  while (*ready < enough && !end.passed()) {
    CCTL_CHECK(operation_.runtime().sleep(kAcceptedEvery, cancel_));
    const std::optional<Millis> now = allReadyFor(placement);
    if (!now || *now < *ready) return false;
    ready = now;
  }
  return true;
}

std::optional<Millis> Refresher::allReadyFor(const Placement& placement) {
  std::optional<Millis> shortest = Millis::max();
  for (const Placed& placed : placement)
    shortest = std::min(shortest, readyFor(operation_.fleet, placed.instance, placed.host));
  return shortest;
}

Result<void> Refresher::leaveStopped(std::vector<Stale>& stale, const Lease* lease) {
  CCTL_CHECK(each(stale, [&](const Stale& one) {
    return isHeld(one.id) ? replace(one, OnChange::kNone, lease) : Result<void>();
  }));
  std::erase_if(stale, [this](const Stale& one) { return isHeld(one.id); });
  return {};
}

Result<void> Refresher::inBatches(const std::vector<Stale>& stale, const Lease* lease) {
  Result<void> away;
  size_t size = 0;
  for (size_t at = 0; at < stale.size(); at += size) {
    if (at > 0) CCTL_CHECK(readServing());  // a host may have been lost since
    size = batchSize();
    const std::vector<Stale> batch(
        stale.begin() + static_cast<std::ptrdiff_t>(at),
        stale.begin() + static_cast<std::ptrdiff_t>(std::min(stale.size(), at + size)));
    if (cancel_ && cancel_->cancelled()) return fail(Code::kCancelled, "interrupted");
    if (lease && !lease->held()) return fail(lease->lost());
    if (why_ != Why::kRestored) CCTL_CHECK(checkOthersServe(batch));
    Result<void> done =
        action_ == OnChange::kRestart ? restartBatch(batch, *lease) : reloadBatch(batch, lease);
    if (!done && !sparesOthers(done.error())) return done;
    if (!done) away = done;
  }
  return away;
}

Result<void> Refresher::checkOthersServe(const std::vector<Stale>& batch) {
  const std::set<InstanceId> ids = idsOf(batch);
  const bool any_serves =
      std::any_of(batch.begin(), batch.end(), [](const auto& one) { return one.ready; });
  const std::set<InstanceId> down = action_ == OnChange::kRestart ? othersToServe(ids) : down_;
  if (!any_serves || down.empty() || std::any_of(batch.begin(), batch.end(), isLostOne)) return {};
  CCTL_TRY(const ServiceEndpoints now, readEndpoints(operation_.registers, manifest_.service));
  if (countServing(operation_.fleet, now.endpoints, ids) > 0) return {};
  return fail(
      Code::kFailed,
      "{0} does not start, and {1} is the last that serves, so it is left as it is; 'clusterctl "
      "restart {0}' once that is fixed, or 'clusterctl stop {0}' to go on without it",
      foldNodeSet(namesOf(down)), foldNodeSet(namesOf(ids)));
}

std::set<InstanceId> Refresher::othersToServe(const std::set<InstanceId>& batch) {
  std::set<InstanceId> others;
  for (const Placed& placed : placement_) {
    if (batch.contains(placed.instance) || isHeld(placed.instance)) continue;
    const auto host = operation_.fleet.await(placed.host);
    if (host && !(*host)->linkFailure()) others.insert(placed.instance);
  }
  return others;
}

std::set<InstanceId> Refresher::idsOf(const std::vector<Stale>& batch) {
  std::set<InstanceId> ids;
  for (const Stale& one : batch) ids.insert(one.id);
  return ids;
}

std::vector<std::string> Refresher::namesOf(const std::set<InstanceId>& ids) {
  std::vector<std::string> names;
  for (const InstanceId& id : ids) names.push_back(id.text());
  return names;
}

Result<void> Refresher::reloadBatch(const std::vector<Stale>& batch, const Lease* lease) {
  if (action_ == OnChange::kNone)
    return each(batch, [&](const Stale& one) { return replace(one, action_, lease); });
  Result<void> reloaded = each(batch, [&](const Stale& one) { return reload(one, lease); });
  if (reloaded) return lease ? acceptEndpoints(batch) : Result<void>();
  if (reloaded.error().code == Code::kFailed) CCTL_CHECK(refuseEndpoints());
  return reloaded;
}

Result<void> Refresher::reload(const Stale& one, const Lease* lease) {
  CCTL_TRY(std::optional<protocol::InstanceStatus> before, statusOf(one));
  using S = protocol::InstanceState;
  if (before && before->state == S::kStarting) {  // the signal would kill what does not await it
    (void)awaitReady(one);
    CCTL_TRY(before, statusOf(one));
  }
  if (before && before->state == S::kFailed) {
    if (!lease) return {};  // behind still, for whoever has the lock
    // It may have been given up for the endpoints of before; or for reasons of its own, which
    // speak against nothing.
    const Result<void> started = startAgain(one, *lease);
    return started || hadRefused(one) ? refusing(one, started) : staysDown(one, started);
  }
  CCTL_CHECK(replace(one, before && before->pid != 0 ? action_ : OnChange::kNone, lease));
  // One that is down since other endpoints were refused must come up with these.
  const bool counts = before && (before->state == S::kReady || hadRefused(one));
  return counts ? refusing(one, awaitReady(one)) : Result<void>();
}

Result<void> Refresher::replace(const Stale& one, OnChange action, const Lease* lease) {
  const Effects effects = lease ? Effects(operation_, *lease)
                                : Effects(operation_, manifest_.service, Unfenced::kConfigOnly);
  CCTL_CHECK(effects.reconfigure({one.id, one.host->name}, one.fresh,
                                 action == OnChange::kReload ? SIGHUP : 0));
  operation_.events.step(one.id.text(),
                         fmt::format("config follows the {}{}", endpointsText(),
                                     action == OnChange::kReload ? ", reloaded" : ""));
  isBehindNoMore(one.id);
  return {};
}

std::string_view Refresher::endpointsText() const {
  return why_ == Why::kRestored ? "endpoints that are back" : "new endpoints";
}

void Refresher::isBehindNoMore(const InstanceId& id) {
  const std::lock_guard lock(mutex_);
  left_->erase(id);
}

bool Refresher::hadRefused(const Stale& one) const { return refused_by_.count(one.id.index) != 0; }

Result<void> Refresher::refusing(const Stale& one, Result<void> done) {
  if (done) return done;
  if (why_ == Why::kRestored) return staysDown(one, done);
  const std::lock_guard lock(mutex_);
  if (done.error().code == Code::kFailed) refusing_.insert(one.id.index);
  return done;
}

Result<void> Refresher::refuseEndpoints() {
  const bool has_rest = !left_->empty();
  CCTL_CHECK(
      recordEdit(operation_, manifest_.service, refuseEndpointsEdit(refusing_, has_rest, digest_)));
  return {};
}

Result<void> Refresher::acceptEndpoints(const std::vector<Stale>& batch) {
  if (refused_.empty()) return {};
  for (const Stale& one : batch) refused_by_.erase(one.id.index);
  std::erase_if(refused_by_, [this](int index) {
    return held_.count(index) != 0 ||
           std::none_of(placement_.begin(), placement_.end(),
                        [&](const Placed& placed) { return placed.instance.index == index; });
  });
  if (refused_by_.empty()) refused_.clear();
  CCTL_CHECK(recordEdit(operation_, manifest_.service, setRefusals(refused_by_, refused_)));
  return {};
}

Result<void> Refresher::awaitReady(const Stale& one) {
  const Millis stays = std::max(kSettled, manifest_.upgrade.observe);
  const Timer end(operation_.runtime(), manifest_.health.start_timeout + stays);
  int pid = 0;  // that is ready
  Timer settled(operation_.runtime(), stays);
  for (;;) {
    CCTL_TRY(const std::optional<protocol::InstanceStatus> found, statusOf(one));
    using S = protocol::InstanceState;
    if (!found) return {};
    if (found->state == S::kReady && found->pid != pid)
      settled = Timer(operation_.runtime(), stays);
    pid = found->state == S::kReady ? found->pid : 0;
    if (pid != 0 && settled.passed()) return {};
    if (!found->wanted && found->state != S::kFailed) return {};  // stopped by an order
    if (found->state == S::kFailed || end.passed())
      return fail(Code::kFailed, "{} {} after it was notified of the new endpoints", one.id,
                  found->state == S::kReady
                      ? "does not stay ready"
                      : "is " + std::string(protocol::stateName(found->state)));
    CCTL_CHECK(operation_.runtime().sleep(kPollReadyEvery, cancel_));
  }
}

Result<void> Refresher::restartBatch(const std::vector<Stale>& batch, const Lease& lease) {
  Publisher publisher(Effects(operation_, lease), hook_);
  CCTL_CHECK(withdraw(publisher, batch));
  Result<void> restarted = each(batch, [&](const Stale& one) { return restart(one, lease); });
  // Also those that were not published, since they had not been ready before.
  std::vector<Endpoint> back;
  for (const Stale& one : batch)
    if (down_.count(one.id) == 0)
      back.push_back(readyEndpoint(one.id, *one.host, Version(one.fresh.version), one.fresh.ports));
  CCTL_CHECK(publisher.publish(back, Why::kRestored));
  if (restarted) CCTL_CHECK(acceptEndpoints(batch));
  if (!refusing_.empty()) CCTL_CHECK(refuseEndpoints());
  return restarted;
}

Result<void> Refresher::withdraw(Publisher& publisher, const std::vector<Stale>& batch) {
  const std::set<InstanceId> ids = idsOf(batch);
  const auto leaves = [&](const Endpoint& endpoint) { return ids.contains(endpoint.instance); };
  CCTL_TRY(const ServiceEndpoints before, readEndpoints(operation_.registers, manifest_.service));
  const bool has_others = countServing(operation_.fleet, before.endpoints, ids) > 0;
  // Without others, its clients have nowhere else to go.
  if (!has_others || std::none_of(before.endpoints.begin(), before.endpoints.end(), leaves))
    return {};
  return publisher.withdrawAndDrain(leaves, manifest_.upgrade);
}

std::string Refresher::lastWords(const protocol::StartReply& reply) {
  if (!reply.exit || reply.exit->last_lines.empty()) return "";
  return fmt::format("; it said: {}", reply.exit->last_lines.back());
}

Result<void> Refresher::startAgain(const Stale& one, const Lease& lease) {
  CCTL_TRY(const auto reply,
           Effects(operation_, lease).restart({one.id, one.host->name}, &one.fresh));
  isBehindNoMore(one.id);
  if (reply.state != protocol::InstanceState::kReady)
    return fail(Code::kFailed, "{}: not ready after its restart: {}{}", one.id, reply.problem,
                lastWords(reply));
  operation_.events.step(one.id.text(), fmt::format("restarted with the {}", endpointsText()));
  return {};
}

Result<void> Refresher::restart(const Stale& one, const Lease& lease) {
  // One that was down before, for reasons of its own, speaks against nothing.
  const bool counts = hadRefused(one) || serves(operation_.fleet, one.id, one.host->name, 0);
  Result<void> done = startAgain(one, lease);
  if (done && manifest_.upgrade.observe > Millis(0)) done = awaitReady(one);
  if (!done) {
    const bool is_down = !serves(operation_.fleet, one.id, one.host->name, one.fresh.generation);
    if (is_down) {
      const std::lock_guard lock(mutex_);
      down_.insert(one.id);
    }
    return counts ? refusing(one, done) : staysDown(one, done);
  }
  return {};
}

Result<void> Refresher::staysDown(const Stale& one, const Result<void>& why) {
  if (waitsForNext(why.error().code)) return why;
  {
    const std::lock_guard lock(mutex_);
    down_.insert(one.id);
  }
  operation_.events.warning(
      one.id.text(),
      fmt::format("{}: {}",
                  why_ == Why::kRestored ? "does not run with the endpoints of before either"
                                         : "is down, as it was before",
                  why.error().message));
  return {};
}

Result<void> Refresher::each(const std::vector<Stale>& batch,
                             const std::function<Result<void>(const Stale&)>& work) {
  const auto results = doForEach(operation_.fleet, batch, work);
  for (const auto& result : results)
    if (!result) return fail(result.error());
  return {};
}

}  // namespace cctl::ops

#include "ops/plan/withdrawals.h"

#include <algorithm>
#include <vector>

#include "ops/plan/status_behind.h"

namespace cctl::ops {
namespace {

using protocol::InstanceState;
using protocol::InstanceStatus;
using protocol::RestartTurn;

constexpr Millis kPauseAfterSharedLapse{60'000};
constexpr Millis kReportWithin{1'000};  // after a check

struct Replica {
  int index = 0;
  bool is_published = false;  // as ready
  bool is_unknown = false;    // its host does not answer, and is not known to be down
  const InstanceStatus* status = nullptr;

  bool isReady() const { return status != nullptr && status->state == InstanceState::kReady; }
  bool hasLapsed() const { return isReady() && status->failsRepeatedCheck(); }
  bool has(RestartTurn turn) const { return isReady() && status->restart_turn == turn; }
  bool serves() const { return is_published && isReady() && !status->hasLapsed(); }
  bool passes() const { return serves() && !status->failing_check; }
  bool mayServe() const { return serves() || (is_published && is_unknown); }
};
using Replicas = std::vector<Replica>;

Replicas replicasOf(const Snapshot& snapshot) {
  Replicas replicas;
  for (const Endpoint& one : snapshot.published) {
    const bool is_lost = snapshot.lost.contains(one.host);
    const auto host = snapshot.hosts.find(one.host);
    const bool has_answered = !is_lost && host != snapshot.hosts.end();
    replicas.push_back(
        {.index = one.instance.index,
         .is_published = one.state == EndpointState::kReady,
         .is_unknown = !is_lost && !has_answered,
         .status = has_answered ? statusBehind(one, host->second.instances) : nullptr});
  }
  return replicas;
}

std::ptrdiff_t countWanted(const Snapshot& snapshot) {
  return std::ranges::count_if(snapshot.desired.placement, [&](const auto& one) {
    return !snapshot.desired.held.contains(one.first);
  });
}

// Of the instances that should run.
bool halfOf(const Snapshot& snapshot, const Replicas& replicas, bool (Replica::*holds)() const) {
  const auto count = std::ranges::count_if(replicas, holds);
  return count > 0 && 2 * count >= countWanted(snapshot);
}

void addLapses(const Snapshot& snapshot, const Replicas& replicas,
               std::map<int, WithdrawalVerdict>& decided) {
  const bool is_shared = !halfOf(snapshot, replicas, &Replica::mayServe);
  const bool may_withdraw = snapshot.lapses && halfOf(snapshot, replicas, &Replica::passes);
  for (const Replica& one : replicas) {
    if (!one.hasLapsed()) continue;
    if (is_shared)
      decided[one.index] = {Sight::kReady};
    else if (may_withdraw)
      decided[one.index] = {Sight::kLapsed, snapshot.lapses->pause};
  }
}

// It will serve again soon, so its clients need the others meanwhile.
bool isRestarting(const Replica& one) {
  if (one.status == nullptr || !one.status->wanted || one.status->keepsFailing()) return false;
  if (one.status->state == InstanceState::kUnhealthy) return false;
  if (!one.isReady() || one.has(RestartTurn::kGranted)) return true;
  if (const auto& member = one.status->member; member && (!member->is_known || !one.serves()))
    return true;
  return !one.is_published && (!one.hasLapsed() || one.status->isRestartDue());
}

// Null if none may go now.
const Replica* nextToRestart(const Snapshot& snapshot, const Replicas& replicas) {
  if (snapshot.lock == LockStatus::kLive || std::ranges::any_of(replicas, isRestarting))
    return nullptr;
  const Replica* next = nullptr;
  for (const Replica& one : replicas)
    if (one.has(RestartTurn::kAwaited) && (next == nullptr || next->status->isPrimary()))
      next = &one;
  return next;
}

void addTurns(const Snapshot& snapshot, const Replicas& replicas,
              std::map<int, WithdrawalVerdict>& decided) {
  const Replica* next = nextToRestart(snapshot, replicas);
  for (const Replica& one : replicas) {
    if (!one.isReady() || !one.status->isRestartDue()) continue;
    const auto serves_instead = [&](const Replica& other) {
      return &other != &one && other.serves() && !other.has(RestartTurn::kGranted);
    };
    const bool has_turn = &one == next || one.has(RestartTurn::kGranted);
    if (!one.is_published ||
        (snapshot.lapses && has_turn && std::ranges::any_of(replicas, serves_instead)))
      decided[one.index] = {Sight::kRestartDue};
  }
}

}  // namespace

std::map<int, WithdrawalVerdict> decideWithdrawals(const Snapshot& snapshot) {
  const Replicas replicas = replicasOf(snapshot);
  std::map<int, WithdrawalVerdict> decided;
  addLapses(snapshot, replicas, decided);
  addTurns(snapshot, replicas, decided);
  return decided;
}

// A shared cause may end just after the first instance has lapsed. That one then needs an interval
// to show that it passes too.
Millis pauseOfWithdrawals(const Snapshot& snapshot) {
  const Replicas replicas = replicasOf(snapshot);
  const auto lapsed = std::ranges::find_if(replicas, &Replica::hasLapsed);
  if (lapsed == replicas.end() || halfOf(snapshot, replicas, &Replica::passes)) return Millis(0);
  if (2 * std::ranges::count_if(replicas, &Replica::hasLapsed) > countWanted(snapshot))
    return kPauseAfterSharedLapse;
  return std::min(lapsed->status->failing_check->interval + kReportWithin, kPauseAfterSharedLapse);
}

bool awaitsTurn(const Snapshot& snapshot) {
  return std::ranges::any_of(replicasOf(snapshot),
                             [](const Replica& one) { return one.has(RestartTurn::kAwaited); });
}

}  // namespace cctl::ops

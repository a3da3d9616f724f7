#include "ops/serving/withdrawals.h"

#include <algorithm>
#include <vector>

#include "ops/serving/serving.h"

namespace cctl::ops {
namespace {

using protocol::InstanceState;
using protocol::RestartTurn;

constexpr Millis kPauseAfterSharedLapse{60'000};
constexpr Millis kReportWithin{1'000};  // after a check

using Replicas = std::vector<Replica>;

// The replicas without the drained ones, which count as stopped here.
Replicas replicasInTraffic(const Snapshot& snapshot) {
  Replicas replicas = replicasOf(snapshot);
  std::erase_if(replicas, [](const Replica& one) { return isDrained(*one.endpoint); });
  return replicas;
}

bool isPublished(const Replica& one) { return one.endpoint->state == EndpointState::kReady; }
bool hasLapsed(const Replica& one) { return one.isReady() && one.status->failsRepeatedCheck(); }
bool hasTurn(const Replica& one, RestartTurn turn) {
  return one.isReady() && one.status->turn() == turn;
}
bool passesCheck(const Replica& one) { return one.serves() && !one.status->failing_check; }
bool mayServe(const Replica& one) { return one.serves() || one.serving == Serving::kUnknown; }

size_t countOf(const Replicas& replicas, bool (*holds)(const Replica&)) {
  return static_cast<size_t>(std::ranges::count_if(replicas, holds));
}

// Whether `holds` is true of at least half of the instances that should run.
bool halfOf(const Snapshot& snapshot, const Replicas& replicas, bool (*holds)(const Replica&)) {
  const size_t count = countOf(replicas, holds);
  return count > 0 && 2 * count >= countWanted(snapshot);
}

void addLapses(const Snapshot& snapshot, const Replicas& replicas,
               std::map<int, WithdrawalVerdict>& decided) {
  const bool is_shared = !halfOf(snapshot, replicas, mayServe);
  const bool may_withdraw = snapshot.lapses && halfOf(snapshot, replicas, passesCheck);
  for (const Replica& one : replicas) {
    if (!hasLapsed(one)) continue;
    if (is_shared)
      decided[one.id().index] = {Sight::kReady};
    else if (may_withdraw)
      decided[one.id().index] = {Sight::kLapsed, snapshot.lapses->pause};
  }
}

// Whether the replica is down for a restart that will end soon. No other may restart meanwhile.
bool isRestarting(const Replica& one) {
  if (one.status == nullptr || !one.status->wanted || one.status->keepsFailing()) return false;
  if (one.status->state == InstanceState::kUnhealthy) return false;
  if (!one.isReady() || hasTurn(one, RestartTurn::kGranted)) return true;
  if (one.status->backup && one.status->backup->paused) return true;
  if (const auto& member = one.status->member; member && (!member->is_known || !one.serves()))
    return true;
  return !isPublished(one) && (!hasLapsed(one) || !hasTurn(one, RestartTurn::kNone));
}

bool canBeSpared(const Replica& one, const Replicas& replicas) {
  const auto serves_instead = [&](const Replica& other) {
    return &other != &one && other.serves() && !hasTurn(other, RestartTurn::kGranted);
  };
  const std::optional<protocol::BackupStatus>& backup = one.status->backup;
  const int least = backup && !one.status->isRestartDue() ? backup->min_serving : 0;
  return std::ranges::count_if(replicas, serves_instead) >= std::max(least, 1);
}

// A restart for memory comes before backups, and of those the one that has waited longest.
std::pair<bool, WallTime> rankInQueue(const Replica& one) {
  const std::optional<protocol::BackupStatus>& backup = one.status->backup;
  const bool is_backup = backup && !one.status->isRestartDue();
  return {one.status->isPrimary(),
          is_backup ? backup->waits_since.value_or(WallTime()) : WallTime()};
}

// The replica whose due restart may begin now. Null if none may.
const Replica* nextToRestart(const Snapshot& snapshot, const Replicas& replicas) {
  if (snapshot.lock == LockStatus::kLive || std::ranges::any_of(replicas, isRestarting))
    return nullptr;
  const Replica* next = nullptr;
  for (const Replica& one : replicas)
    if (hasTurn(one, RestartTurn::kAwaited) && canBeSpared(one, replicas) &&
        (next == nullptr || rankInQueue(one) < rankInQueue(*next)))
      next = &one;
  return next;
}

void addTurns(const Snapshot& snapshot, const Replicas& replicas,
              std::map<int, WithdrawalVerdict>& decided) {
  const Replica* next = nextToRestart(snapshot, replicas);
  for (const Replica& one : replicas) {
    if (!one.isReady() || hasTurn(one, RestartTurn::kNone)) continue;
    const bool has_turn = &one == next || hasTurn(one, RestartTurn::kGranted);
    if (!isPublished(one) || (snapshot.lapses && has_turn && canBeSpared(one, replicas)))
      decided[one.id().index] = {one.status->isRestartDue() ? Sight::kRestartDue
                                                            : Sight::kBackupDue};
  }
}

}  // namespace

std::map<int, WithdrawalVerdict> decideWithdrawals(const Snapshot& snapshot) {
  const Replicas replicas = replicasInTraffic(snapshot);
  std::map<int, WithdrawalVerdict> decided;
  addLapses(snapshot, replicas, decided);
  addTurns(snapshot, replicas, decided);
  return decided;
}

// After a lapse, the next withdrawal waits one interval. A shared cause may have just ended, and
// the first instance needs that long to show that it passes too.
Millis pauseOfWithdrawals(const Snapshot& snapshot) {
  const Replicas replicas = replicasInTraffic(snapshot);
  const auto lapsed = std::ranges::find_if(replicas, hasLapsed);
  if (lapsed == replicas.end() || halfOf(snapshot, replicas, passesCheck)) return Millis(0);
  if (2 * countOf(replicas, hasLapsed) > countWanted(snapshot)) return kPauseAfterSharedLapse;
  return std::min(lapsed->status->failing_check->interval + kReportWithin, kPauseAfterSharedLapse);
}

bool awaitsTurn(const Snapshot& snapshot) {
  return std::ranges::any_of(
      replicasOf(snapshot), [](const Replica& one) { return hasTurn(one, RestartTurn::kAwaited); });
}

}  // namespace cctl::ops

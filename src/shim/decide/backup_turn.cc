#include "shim/decide/backup_turn.h"

#include <algorithm>

#include "protocol/generation_spec.h"
#include "shim/decide/job_plan.h"

namespace cctl::shim {
namespace {

constexpr Millis kShortestBackupSlot{10'000};
constexpr Millis kUsualBackupSlot{60'000};

bool isEarlyInOwnSlot(const protocol::GenerationSpec& spec, int count, WallTime now) {
  const Millis slot = backupSlot(*spec.backup, count, now);
  const auto time = std::chrono::floor<Millis>(now.time_since_epoch());
  return time / slot % count == spec.index && time % slot < slot / 4;
}

}  // namespace

Millis backupSlot(const protocol::BackupSpec& spec, int count, WallTime now) {
  const Millis longest = std::max(kUsualBackupSlot, 3 * spec.max_stop);
  const protocol::JobSchedule schedule{spec.cron, spec.time_zone};
  const WallTime next = nextJobRun(schedule, now).value_or(now);
  const WallTime second = nextJobRun(schedule, next).value_or(next + count * longest);
  return std::clamp(std::chrono::floor<Millis>(second - next) / count, kShortestBackupSlot,
                    longest);
}

bool BackupTurn::mayStop(const protocol::GenerationSpec& spec, const std::string& host,
                         const BackupSituation& situation) {
  const int min_serving = spec.backup->min_serving;
  const SteadyTime now = situation.of_leader.now;
  if (!began_) began_ = now;
  if (!situation.of_leader.endpoints.empty() || turn() == protocol::RestartTurn::kGranted) {
    if (!due_) due_.emplace();
    return due_->hasTurn(spec, host, situation.of_leader, /*may_give_up=*/min_serving == 0);
  }
  due_.reset();
  int count = spec.index + 1;
  int serving = 0;
  for (const Endpoint& one : situation.registered) {
    count = std::max(count, one.instance.index + 1);
    if (one.instance.index != spec.index && one.state == EndpointState::kReady) ++serving;
  }
  if (serving < min_serving && now < *began_ + DueRestart::kPatience) return false;
  return serving == 0 || isEarlyInOwnSlot(spec, count, situation.wall);
}

}  // namespace cctl::shim

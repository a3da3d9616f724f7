// Decides when a scheduled backup of files may stop its instance. Pure.
//
// With a master, it asks for a turn as a restart for memory does (due_restart.h). The leader
// withholds that while fewer than `min_serving` others serve, and the backup then waits for good.
//
// Without a master, the clock is cut into slots that go to the indexes in turn, and an instance
// stops only early in its own. Nobody keeps the endpoints up to date then, so they count for
// `min_serving` for five minutes at most. Its peers' ports have the last word (peer_count.h).
#pragma once

#include "shim/decide/due_restart.h"

namespace cctl::shim {

struct BackupSituation {
  TurnSituation of_leader{};
  std::vector<Endpoint> registered{};  // the service's endpoints, also without a master
  WallTime wall{};
};

// A minute by default, and less if the schedule would otherwise not fit `count` instances.
Millis backupSlot(const protocol::BackupSpec& spec, int count, WallTime now);

class BackupTurn {
 public:
  // Call it about twice a second, until it returns true.
  bool mayStop(const protocol::GenerationSpec& spec, const std::string& host,
               const BackupSituation& situation);
  // kNone unless a master gives the turns.
  protocol::RestartTurn turn() const { return due_ ? due_->turn() : protocol::RestartTurn::kNone; }

 private:
  std::optional<DueRestart> due_;
  std::optional<SteadyTime> began_;
};

}  // namespace cctl::shim

// Decides which instances get no clients although their state is `ready`. Pure.
//
// A lapse (`health.ready.interval`):
// 1. A lapsed instance is withdrawn if at least half of the instances are published and have passed
//    their latest check. So a single instance never is, and a shared cause withdraws none.
// 2. It returns once it passes, after a hold that grows while it flaps.
// 3. If fewer than half serve without a lapse, all lapsed instances return. After most have lapsed
//    together, withdrawals pause for a minute.
//
// A restart for `restart.memory`, or the stop of a scheduled backup (shim/decide/due_restart.h):
// 4. One instance at a time is withdrawn, while another serves, no operation has the lock, and no
//    instance is restarting. A primary goes last. A backup also needs `min_serving` others.
//
// Only a master withdraws. A command keeps what a master has withdrawn, except by rule 3.
#pragma once

#include <map>

#include "ops/serving/serving.h"

namespace cctl::ops {

struct WithdrawalVerdict {
  Sight because = Sight::kLapsed;  // kReady means that it stays published by rule 3
  Millis due_in{0};
};
// By index, for the endpoints of impaired instances. The others keep their state.
std::map<int, WithdrawalVerdict> decideWithdrawals(const Snapshot& snapshot);

// For how long after this moment no lapse may withdraw an instance; usually 0.
Millis pauseOfWithdrawals(const Snapshot& snapshot);

bool awaitsTurn(const Snapshot& snapshot);  // whether any instance waits for its turn

}  // namespace cctl::ops

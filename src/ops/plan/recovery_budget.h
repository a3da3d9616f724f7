// Decides when a recovery gives up. Pure.
//
// A recovery is a rollback, or a deploy while every instance has crashed or cannot start. The
// additions of `scale` follow the same rules. A stateful service has no recoveries.
//
// 1. It goes on past an instance that fails, and past a host that is lost.
// 2. It gives up once the program has failed on two hosts, and on more hosts than it serves on. An
//    instance that was down before does not count, because its host may be the cause.
// 3. It also gives up if the program serves nowhere in the end. Otherwise its version is
//    recorded as deployed and good, so that a failover uses it.
#pragma once

#include <span>

#include "ops/plan/intent.h"

namespace cctl::ops {

// The limits of parts[index]. The parts are the processes of an application.
Limits limitsOfPart(std::span<const Planned> parts, size_t index);

// Rule 2, for hosts on which the program has failed and succeeded.
bool blamesProgram(size_t failed_hosts, size_t good_hosts);
// Nullopt if the recovery goes on.
std::optional<Error> whyGivingUp(const Progress& progress, const RecoveryBudget& budget);
// Whether the target has been seen to work on some host.
bool servesAnywhere(const Progress& progress, const RecoveryBudget& budget);

}  // namespace cctl::ops

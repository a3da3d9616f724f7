// What to do when a replica set has no ready standby. Pure.
//
// Some settings take effect only on the primary, such as who may replicate. If one is wrong, no
// standby becomes ready before the primary is replaced. But a primary that goes first may hand over
// to a member with the same setting. So all of them stop, and then start together.
#pragma once

#include "ops/serving/replica_members.h"

namespace cctl::ops {

std::set<InstanceId> readyStandbys(const Members& members);
// No standby is ready, and one of `were_ready` has lapsed, although nothing was done to it.
bool haveStandbysLapsed(const Members& members, const std::set<InstanceId>& were_ready);

bool changesSettings(const Wave& wave);  // the program's, and not only its backups'

// Replaces the waves from `next` on that renew a member in its place with one wave, which comes
// next. It stops them in their usual order.
void joinWaves(std::vector<Wave>& waves, size_t next, const Members& members);

// Splits the result of planUndo(), without its last wave, into one wave for each member.
Plan undoByMember(const Plan& undo);

}  // namespace cctl::ops

// Every way in which the desired state of a service changes, as pure functions. recordEdit() in
// effects/effects writes them.
#pragma once

#include <functional>

#include "ops/plan/find_drift.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// It may be applied more than once, if the write has to be repeated. It may refer to the arguments
// from which it was made.
struct DesiredEdit {
  std::function<void(Desired&)> apply;
};

// Of a deploy or a move. From here on, an interruption leaves a mark for recovery and for `status`.
DesiredEdit beginRollout(const Planned& planned, std::string by);
// What the outcome of an intent changes, beyond what its steps have recorded. nullopt: nothing.
std::optional<DesiredEdit> commitChange(const Planned& planned, const PlanOutcome& outcome,
                                        WallTime now);

DesiredEdit recordPlaces(Placement places);
// The old copies become orphans, whose removal is thereby recorded. That includes a host which this
// inventory lacks, because a master's inventory may have it.
DesiredEdit recordMoves(std::vector<Move> moves);
// The instances that `scale` removes become orphans, whose removal is thereby recorded.
DesiredEdit recordScale(std::optional<Scale> scale, Placement removed);
DesiredEdit recordRequest(MarkStep mark, Held held);
// These instances were started at their targets, or have failed there.
DesiredEdit recordRenewals(std::set<int> started, std::set<int> failed);
DesiredEdit recordAwaitsRestore(bool awaits);
// Fills in `deployed`. nullopt removes the record.
DesiredEdit recordTaskRun(std::optional<TaskRun> run);
// Whether the outcome shows that the spec works. commitChange() records that, unless a new spec is
// still to be watched.
bool provesSpec(const Planned& planned, const PlanOutcome& outcome);
DesiredEdit recordProven(GoodSpec good);
// For a deploy that the hosts run, and that a restored registry has lost.
DesiredEdit adoptLostDeploy(GoodSpec deployed);
// These hosts have missed a change, and must catch up when they return.
DesiredEdit recordSkips(std::set<HostName> hosts);
// Without effect if the register no longer has `revision` (0: any).
DesiredEdit forgetSkips(std::set<HostName> hosts, uint64_t revision = 0);
// Without effect if a rollout has begun or ended since `seen` was read.
DesiredEdit recordMissedDeploy(std::string version, const Desired& seen);
DesiredEdit recordDeadAddress(bool is_dead);
// What the reconciler has found on the hosts that answered.
DesiredEdit recordDifferences(std::vector<Drift> differences, const Snapshot& snapshot);
// Moves count where clients are sent, even if that host is unreachable.
DesiredEdit recordArrivals(const Snapshot& snapshot);

// Keeps only what a later `retire` needs in order to clear these hosts.
DesiredEdit keepOnly(std::set<HostName> uncleared);
DesiredEdit forgetGoodExcept(std::set<std::string> versions);
// The instances of a dependent service that did not stay ready with the endpoints of this digest.
DesiredEdit recordRefusals(std::set<int> cleared, std::set<int> refusing, std::string digest);

}  // namespace cctl::ops

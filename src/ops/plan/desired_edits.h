// Every way in which the desired state of a service changes, as pure functions. recordEdit() in
// engine/effects writes them.
#pragma once

#include <functional>

#include "model/config/inventory.h"
#include "ops/plan/differences.h"
#include "ops/plan/progress.h"
#include "ops/state/records.h"

namespace cctl::ops {

// It may be applied more than once, if the write has to be repeated.
struct DesiredEdit {
  std::function<void(Desired&)> apply;
};

// What a deploy or a move wants, as it was found under the lock.
struct RolloutIntent {
  Desired before;
  std::string version;
  std::string spec_digest;
  std::string by;
  bool is_rollback = false;
  bool is_move = false;
  Placement placement{};        // of a move: only the instances that move
  std::vector<int> released{};  // were stopped for a drained host, which they now leave
  std::set<InstanceId> handovers{};
  std::set<HostName> skipped{};
  std::set<HostName> observed{};  // the hosts that reported their instances
  bool was_mixed = false;         // an interrupted rollout had replaced some instances
  bool was_silent = false;        // nothing was published

  // A move does not end the rollout of another version.
  bool leavesRolloutOpen() const {
    return is_move && !before.rolling_to.empty() && before.rolling_to != version;
  }
};

// From here on, an interruption leaves a mark for recovery and for `status`.
DesiredEdit beginRollout(RolloutIntent intent);
// `ready` counts the instances that run the wanted version.
DesiredEdit commitRollout(RolloutIntent intent, PlanOutcome outcome, int ready, WallTime now);

DesiredEdit recordPlaces(Placement places);
// The old copies become orphans, whose removal is thereby recorded.
DesiredEdit recordMoves(const Inventory& inventory, std::vector<Move> moves);
DesiredEdit recordRequest(MarkStep mark, Held held);
// These hosts have missed a change, and must catch up when they return.
DesiredEdit recordSkips(std::set<HostName> hosts);
// Without effect if the register no longer has `revision` (0: any).
DesiredEdit forgetSkips(std::set<HostName> hosts, uint64_t revision = 0);
// What the reconciler has found on the hosts that answered.
DesiredEdit recordDifferences(std::vector<StateDifference> differences,
                              std::set<HostName> answered);
// Moves count where clients are sent, even if that host is unreachable.
DesiredEdit recordArrivals(std::vector<Endpoint> published, std::set<HostName> reachable);

// Keeps only what a later `retire` needs in order to clear these hosts.
DesiredEdit keepOnly(std::set<HostName> uncleared);
DesiredEdit forgetEverything();
DesiredEdit forgetGoodExcept(std::set<std::string> versions);
// A dependent service's instances that did not stay ready with the endpoints of this digest. That
// counts only while `others_wait` for them.
DesiredEdit refuseEndpointsEdit(std::set<int> indices, bool others_wait, std::string digest);
DesiredEdit setRefusals(std::set<int> indices, std::string digest);

}  // namespace cctl::ops

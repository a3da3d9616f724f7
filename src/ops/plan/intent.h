// What a command wants of one service, and the plan that follows from it. The whole folder is pure.
//
// Work has two sources, and both give the executor a Plan, which is waves of steps as data.
//
// A command states an *intent*, whose plan can be undone:
// 1. planIntent() turns a Snapshot and an Intent into a Planned.
// 2. The executor notes what it has done in a Progress (progress.h).
// 3. Beyond the failure budget, planUndo() gives the steps back. failure_policy.h has the budget of
//    each kind of plan.
// 4. outcomeOf() says how the plan has ended, and desired_edits.h what is then recorded.
//
// The reconciler repairs *drift*, a difference between the desired state and the observed one:
// 1. find_drift.h is the only definition of what is wrong.
// 2. repair_plan.h selects the drift that is due, and that the caller's policy allows.
//
// Whatever starts an instance outside a rollout asks targets.h what it is to run. recovery.h is
// about the remains of an interrupted command, and tasks.h about several services in one command.
#pragma once

#include <algorithm>

#include "ops/core/host_errors.h"
#include "ops/core/render.h"
#include "ops/core/snapshot.h"
#include "ops/plan/failure_policy.h"
#include "ops/serving/replica_members.h"

namespace cctl::ops {

// A pause stops an instance while its data is in use. Undoing its plan ends it.
enum class Action {
  kDeploy,
  kMove,
  kStart,
  kStop,
  kRestart,
  kReload,
  kSignal,
  kWithdraw,
  kRemove,
  kPause,
  kDrain,
  kUndrain
};
std::string_view actionName(Action action);  // "start"

struct Intent {
  Action action = Action::kDeploy;
  RunSetting setting{};
  // Of a deploy, all instances. Of a move, the new places. Otherwise, the instances to act on.
  Placement instances{};
  PlanKind kind = PlanKind::kBestEffort;
  std::vector<HostName> hosts{};        // are observed, and must answer
  std::vector<HostName> other_hosts{};  // are observed if they answer
  int signal = 0;
  bool without_quorum = false;
  bool without_data = false;  // a stateful instance may start although its data is absent
  Waivers waivers{};
  std::vector<HostName> skipped{};  // unreachable from the start
  std::optional<Batch> batch{};     // takes the place of `upgrade.batch`

  // For deploys and moves.
  bool force = false;         // replace also what is up to date
  bool resumes = false;       // an interrupted rollout, whose instances must be observed too
  std::string application{};  // if its other processes are part of the same rollout
  bool stateful = false;
  std::set<int> released{};  // were stopped for a drained host, which they now leave
  std::map<InstanceId, Handover> handovers{};
  Placement peers{};             // of a move: the reachable others, if their config lists `peers`
  Placement awaiting_restore{};  // are placed, but not started, or in a replica set not published
  // If set, it ends once so many instances have the new spec, and leaves the rollout open.
  std::optional<size_t> canary_only{};
  std::optional<StartBounds> scale_out{};  // see PlanInput
  std::optional<Scale> scale{};            // in effect after a deploy, or after an addition
  std::map<int, Held> stay_stopped{};      // further instances of a service that is stopped
  ChangeMark change{};                     // known under the lock; without its digests
  bool is_undoable = true;                 // it changes something that a rollback does not keep
  SettingsMark settings{};                 // for the commit of a deploy

  std::optional<Members> members{};  // of a replica set, as planIntent() has found them
  bool allows_degraded = false;
  // Hosts that answer, but cannot take the change, and why. Their instances stay as they are.
  HostErrors unfit{};
  bool joins_recovery = false;  // of another process of its application
  bool is_recovery = false;     // as planIntent() has found

  const Manifest& manifest() const { return *setting.manifest; }
  const ServiceName& service() const { return setting.manifest->service; }
  bool isMove() const { return action == Action::kMove; }
  bool isRollback() const { return kind == PlanKind::kRollback; }
  bool isAddition() const { return kind == PlanKind::kAddition; }
  FailurePolicy policy() const { return policyOf(kind, waivers, manifest().upgrade, is_recovery); }
  // How many of its hosts may be unreachable before it begins.
  size_t mostUnreachable() const { return std::max(policy().most_unreachable, skipped.size()); }
  bool isRollout() const { return action == Action::kDeploy || isMove(); }
  bool canRunHooks() const {
    return awaiting_restore.empty() ? !instances.empty() : !withData().empty();
  }
  bool skips(const HostName& host) const;
  Placement reachable() const;  // `instances`, except those on skipped and unfit hosts
  Placement withData() const;   // of these, the ones that await no restore
};

// What a deploy, a move or a removal is planned from. Its changes are explained from the same.
PlanInput planInputOf(const Snapshot& snapshot, const Intent& intent);
Plan planChange(const Snapshot& snapshot, const Intent& intent);
// failure_policy.h says what a recovery is.
bool isRecovery(const Snapshot& snapshot, const Intent& intent);
// The size of the batches of a deploy, a rollback, a restart or a reload.
BatchRule batchRuleOf(const Intent& intent);

struct Planned {
  Intent intent;
  Snapshot snapshot;
  Plan plan;

  // Whether it records its target before it acts. Also without a plan, the commit of new values or
  // of several services takes more than one write.
  bool opensRollout() const;
  // A move ends only the mark of another move. Additions need none: if they are interrupted, the
  // reconciler starts what is missing.
  bool leavesRolloutOpen() const {
    if (intent.isAddition()) return true;
    const OpenChange open = openChangeOf(snapshot.desired);
    return intent.isMove() && open.kind != OpenKind::kNone &&
           (open.record || open.version != intent.setting.version ||
            open.kind == OpenKind::kCanary);
  }
  // If it succeeds, some instances of an open rollout run the new spec.
  bool leavesCanary() const {
    return intent.canary_only &&
           (!plan.empty() || snapshot.desired.rolling_to == intent.setting.version.str());
  }
  // For how long it is watched after its commit; 0 unless it is a recovery, or repeats a fix that
  // has not outlasted that watch.
  Millis watchAfterCommit() const;
  std::vector<Move> moves() const;
  Placement wholePlacement() const;  // of a move: with the instances that stay
};

// kRefused if it stops a member that its replica set needs.
[[nodiscard]] Result<void> checkMembersAllow(const Planned& planned);

// kRefused if it removes instances, and leaves too few serving.
[[nodiscard]] Result<void> checkRemovalsSpare(const Planned& planned);

// What would be published after each step. Ports that a host has yet to choose are 0.
EndpointStages predictEndpoints(const Planned& planned);
// The instances of a deploy or a move that run the wanted version.
int countReady(const Planned& planned, const PlanOutcome& outcome);

// The hosts of the inventory on which the registry places, publishes or suspects an instance.
std::vector<HostName> hostsWithInstances(const Inventory& inventory, const Snapshot& snapshot);

}  // namespace cctl::ops

// Answers "what happens if a host or an instance fails?" for every kind of plan. Pure.
//
// A command names its PlanKind, and policyOf() gives the row:
//
// clang-format off
//   kind         instances that may fail  beyond that  hosts that may be lost  unfit host  supervised
//   kDeploy      upgrade.max_failures     undo (1)     max_unreachable (2)     refuse (3)  yes
//   kRollback    the same as kDeploy, unless it is a recovery
//   kMove        none                     undo all     none                    refuse      yes
//   kAddition    the same as kMove, unless it is a recovery
//   a recovery   see below                undo         any                     skip        yes
//   kRestart     upgrade.max_failures     stop         max_unreachable (2)     -           yes
//   kShrink      none                     undo all     any                     -           yes
//   kRemoval     upgrade.max_failures     undo         none                    -           yes
//   kRenewal     none                     undo all     none                    -           no
//   kCleanup     none                     stop         none                    -           no
//   kBestEffort  none                     stop         any                     -           no
// clang-format on
//
//   (1) --no-rollback: stop.  (2) --skip-unreachable: any.  (3) --skip-unreachable: skip, unless
//   the host refuses the release or fails `check`. max_failures and max_unreachable default to 0.
//
// Before a plan, a failure changes no instance:
// - More of its hosts than max_unreachable are unreachable: exit 4 until the command gets
//   --skip-unreachable, also in a recovery and for `stop`. With it, they are skipped (exit 4).
// - An *unfit* host answers, but fails the push or has a full disk (exit 2), or fails `check`
//   (exit 3). If it is skipped, its instances stay as they are, outside the budget (exit 2).
// - `pre_deploy` fails: exit 3. The registry has no quorum: exit 8.
//
// During a plan:
// - Within the budget, a failed instance is rolled back alone, and the plan goes on. The version is
//   recorded, and the command exits 2, or 4 if only hosts were lost. A restart has nothing to roll
//   back to, so that instance stays down.
// - *Undo* rolls every batch back, in all processes of an application (exit 3). It exits 5 if an
//   old process that served does not come back, or if it keeps an instance: one that was down and
//   serves now, the last that serves, or one that it has changed on a host that is now lost.
// - *Earlier batches stay* if the plan ends because a drain cannot reach a host with a view, such
//   as a proxy's list of backends. That view may still list the new instances of earlier batches,
//   so stopping them would fail its clients. Only the current batch is undone (exit 5). A row with
//   "undo all" has no such exception. earlierWavesMustStay() decides this.
// - An instance that was down does not count against the budget of an edit that the others take
//   without a restart. It keeps its old settings (exit 2).
// - *Stop* finishes the current batch, and begins no other. Each failed instance is still rolled
//   back alone, also with --no-rollback, and the others keep their change. It exits as within the
//   budget, or 5 for --no-rollback.
// - A failed `pre_stop` is no failure of an instance. The plan goes on, and exit 0 becomes 2.
// - A host is *lost* once a step gets no answer from it. A shim that answers no ping gets one
//   deadline, or 20 s in a recovery. A host that fails after its own batch ends no plan, and is
//   only reported (exit 4). If the old process on a lost host still accepts connections and the
//   leader does not call the host down, it is published again.
// - A *supervised* plan fails an instance that it has started if that crashes before the plan ends.
//   It is undone if a dependent service fails with the new endpoints. If `min_serving` cannot spare
//   the next batch, it waits for `start_timeout`, and then stops (exit 5).
// - Ctrl-C undoes the current batch, or more if the row says "all" (exit 130). After a kill or the
//   loss of the quorum (exit 5), every process stays, and the same command continues the rollout.
//
// After a plan, nothing is undone: a failed `post_deploy` exits 2, and a later crash is the shim's.
//
// `apply` and `drain` have one plan for each service. After a failure, neither begins a further
// one, but those that run in parallel finish. Both keep the services that have finished, and then
// exit 5; if none has, they exit as the failed plan does. `migrate` and `drain` try one new host.
//
// If a new instance cannot start, a failover and `scale` try other hosts, also those that run the
// service already. `scale` has three such rounds, and each is a recovery. It exits 0 with a warning
// if it reaches the count, 2 if it has added fewer, and 3 if it has added none.
//
// `start` and `stop` try every instance (exit 2).
//
// A *recovery* is a rollback, a deploy while every instance has crashed or cannot start, or the
// additions of `scale`. Stateful services, guests, jobs, --canary-only and --no-rollback have none.
// It replaces all instances that are down in its first batch, and publishes each once it is ready.
// It stops the last instance that serves only if that is in a crash loop, or if the operator has
// stopped or skipped all others.
//
// 1. It goes on past a lost host, and past a failure that has cost nothing: the instance did not
//    serve before, or its old process is back. It then exits 2, or 4 if it has only lost hosts that
//    kDeploy may lose too.
// 2. It goes on past one other failure if its target already serves. Otherwise, if instances are
//    left to replace, it stops, and keeps what serves (exit 5).
// 3. It is undone once the program has failed on two hosts, and on more hosts than it serves on.
//    An instance that was down before does not count, because its host may be the cause.
// 4. It is also undone if the program serves nowhere in the end. Otherwise its version is recorded
//    as deployed, so that a failover uses it.
// 5. A process of an application that has only one host may serve nowhere, if that host is to
//    blame: it is lost or unfit, or another process has failed there too. A rollback also blames a
//    host on which no other process has started, because its target has worked before.
// 6. After its commit, a deploy or rollback is watched for 10 s, or a shorter `upgrade.observe`.
//    Crashes on most hosts fail it (exit 5), and fewer exit 2. Ctrl-C, a lost host or a newer
//    recovery ends the watch early. Nothing is undone. Only a whole watch makes a new spec good.
// 7. It takes the lock from the leader's repair, and from an earlier recovery that only watches.
// 8. An instance that it has passed gets no clients once half of the instances, and `min_serving`,
//    serve the target. The leader and `sync` keep trying to replace it.
//
// A plain `rollback` after a completed one changes nothing (exit 77).
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "ops/core/host_errors.h"
#include "ops/plan/progress.h"

namespace cctl::ops {

enum class PlanKind {
  kDeploy,
  kRollback,
  kMove,
  kAddition,  // further instances of the deployed spec, for `scale`
  kRestart,
  kShrink,      // the withdrawal of the instances that `scale` removes
  kRemoval,     // of a service that has left the inventory
  kRenewal,     // the reconciler updates a missing or outdated instance
  kCleanup,     // the reconciler stops orphans, or starts waiting instances
  kBestEffort,  // all other steps, such as those of `start`, `stop` and a failover
};

// The options with which an operator changes a policy.
struct Waivers {
  bool skip_unreachable = false;
  bool no_rollback = false;
};

struct FailurePolicy {
  enum class Budget { kNone, kOfManifest, kUntilProgramIsBlamed };
  enum class WhenSpent { kUndo, kStop };
  enum class UnfitHost { kRefuse, kSkipUnlessRefused, kSkip };

  PlanKind kind;
  Budget budget;
  WhenSpent when_spent;
  UnfitHost unfit_host;
  bool is_supervised;
  bool is_all_or_nothing;  // an undo keeps no finished batch
  size_t most_failures;
  size_t most_unreachable;  // the hosts that were skipped count too; see mostLostHosts()
  bool tolerates_stale_views;

  bool isRecovery() const { return budget == Budget::kUntilProgramIsBlamed; }
  bool undoes() const { return when_spent == WhenSpent::kUndo; }
};
FailurePolicy policyOf(PlanKind kind, const Waivers& waivers = {}, const Upgrade& upgrade = {},
                       bool is_recovery = false);
// How many hosts a running plan may lack, with the `skipped` ones that it has lacked from the
// start.
size_t mostLostHosts(const FailurePolicy& policy, size_t skipped);

// ---- before a plan ----

struct UnfitHosts {
  HostErrors errors;
  Error refusal;        // what to report if the command may not go on without them
  bool has_other_host;  // that can take the change
  // Only if `check` has failed: on how many hosts whose instances were not down, and on how many
  // it has passed.
  struct Checks {
    size_t failed;
    size_t passed;
  };
  std::optional<Checks> checks{};
};
// Returns `errors`, or else the refusal, with the option that would let the command go on.
[[nodiscard]] Result<HostErrors> hostsToSkip(const FailurePolicy& policy, const UnfitHosts& unfit);
// For a command that has ended because of a lost host: adds the option that would let it go on.
Error withWayPastLostHost(const FailurePolicy& policy, Error error);

// ---- during a plan ----

// Whether the failures so far exceed the budget. Nullopt if the plan goes on.
std::optional<Error> whyPlanEnds(const FailurePolicy& policy, size_t skipped_hosts,
                                 const Progress& progress);
// Rule 2, once the failed instances were rolled back alone.
std::optional<Error> whyRecoveryStops(const FailurePolicy& policy, const Progress& progress);
// Rule 5, once all processes of an application have run. `policy` is that of parts[index].
std::optional<Error> whyProcessIsBlamed(const FailurePolicy& policy,
                                        std::span<const Progress> parts, size_t index);
// Whether the plan's target has been seen to work on some host.
bool servesAnywhere(const Progress& progress);

// ---- after a plan ----

// After an error: the index in `done` from which steps are undone.
size_t undoFrom(const Progress& progress, const FailurePolicy& policy);
bool undoesEverything(const Progress& progress, const FailurePolicy& policy);
PlanOutcome outcomeOf(const Progress& progress, const FailurePolicy& policy);

}  // namespace cctl::ops

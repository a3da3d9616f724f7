#include "ops/engine/rendering_repair.h"

#include <algorithm>
#include <utility>

#include "ops/engine/executor.h"
#include "ops/plan/pre_stops.h"
#include "ops/serving/replica_members.h"

namespace cctl::ops {
namespace {

// Reconfigures one batch, and returns its first failure.
Result<void> runBatch(const Execution& run, const Snapshot& snapshot, OnChange action,
                      const std::vector<StaleInstance>& batch, FollowProgress& followed) {
  if (batch.empty()) return {};
  const ReconfigureStep step{{batch.begin(), batch.end()},
                             action,
                             snapshot.desired.refused_by,
                             snapshot.details.renderings.reaction.why == Why::kRestored};
  Plan plan = planReconfigure(snapshot, run.manifest().upgrade, step);
  if (run.manifest().isReplicaSet() && action == OnChange::kRestart)
    plan = forReplicaSet(std::move(plan), {});
  if (!step.is_rollback) plan.pre_stops = findPreStops(snapshot);
  Progress progress = execute(run, plan);
  if (progress.error) executeUndo(run, planUndo(progress, 0), progress);
  const Results& results = progress.results;
  for (const InstanceId& id : results.signalled) followed.behind.erase(id);
  followed.down.insert(results.down.begin(), results.down.end());
  for (const InstanceFailure& one : results.failures)
    if (one.cause.code == Code::kFailed) followed.refusing.insert(one.id.index);
  if (progress.error) return fail(*progress.error);
  if (!results.failures.empty()) return fail(results.failures.front().cause);
  return {};
}

// Whether the other instances may go on after this result. A fault of one host says nothing against
// the endpoints. A full disk still ends a change that can be rolled back.
bool sparesOthers(Why why, const Result<void>& done) {
  return done || done.error().code == Code::kUnreachable || done.error().code == Code::kTimeout ||
         (done.error().code == Code::kNoSpace && why != Why::kProposed);
}

// Warns of a reload with an empty list of endpoints. A program may reject that and keep its old
// config, and without a `check` nothing would notice.
void warnOfEmptyLists(const Execution& run, const std::vector<StaleInstance>& reloaded) {
  if (run.manifest().check) return;
  for (const StaleInstance& one : reloaded)
    for (const ServiceName& needed : one.emptied)
      run.operation.warnOnce(
          run.service().str(),
          fmt::format("its config now lists no endpoint of {}, and a program that rejects such a "
                      "config keeps its old one unnoticed; add `check` to its manifest",
                      needed));
}

// An instance in a crash loop is ready for a moment after each start.
bool wasDown(const protocol::InstanceStatus& status) {
  return status.crash_loop || status.keepsFailing() ||
         status.state == protocol::InstanceState::kBackoff ||
         status.state == protocol::InstanceState::kStopped;
}

// It was down before this change, and its shim's next attempt reads the new files.
bool restartsByItself(const Snapshot& snapshot, const FollowProgress& progress,
                      const StaleInstance& one) {
  return progress.down_before.contains(one.id) && !one.is_lost &&
         !snapshot.desired.refused_by.contains(one.id.index) &&
         snapshot.current(one.host, one.id.index)->state == protocol::InstanceState::kBackoff;
}

}  // namespace

FollowProgress beginFollowing(const Execution& run, const Snapshot& snapshot) {
  const Renderings& renderings = snapshot.details.renderings;
  const OnChange action = renderings.reaction.action;
  const Why why = renderings.reaction.why;
  FollowProgress progress{.cleared = renderings.accepting};
  if (why == Why::kProposed)
    for (const Placed& one : followersOf(snapshot))
      if (const protocol::InstanceStatus* status = snapshot.current(one.host, one.instance.index);
          status != nullptr && wasDown(*status))
        progress.down_before.insert(one.instance);
  std::vector<StaleInstance> stopped;
  std::vector<StaleInstance> only_files;
  for (const StaleInstance& one : renderings.stale) {
    progress.behind.insert(one.id);
    if (staysStopped(snapshot, one.place()))
      stopped.push_back(one);
    else if (!renderings.is_postponed)
      (action == OnChange::kNone || one.needs_only_files ||
               restartsByItself(snapshot, progress, one)
           ? only_files
           : progress.pending)
          .push_back(one);
  }
  progress.result = runBatch(run, snapshot, OnChange::kNone, only_files, progress);
  // A stopped instance has no clients, so its full disk must not undo the other service's change.
  const Result<void> written = runBatch(run, snapshot, OnChange::kNone, stopped, progress);
  if (!written && sparesOthers(why, progress.result) &&
      (why != Why::kProposed || written.error().code != Code::kNoSpace))
    progress.result = written;
  if (sparesOthers(why, progress.result) && renderings.refusal)
    progress.result = fail(*renderings.refusal);
  if (!sparesOthers(why, progress.result)) progress.pending.clear();
  if (action == OnChange::kReload) warnOfEmptyLists(run, progress.pending);
  return progress;
}

void followBatch(const Execution& run, const Snapshot& snapshot, FollowProgress& progress) {
  const OnChange action = snapshot.details.renderings.reaction.action;
  const Why why = snapshot.details.renderings.reaction.why;
  if (run.manifest().isReplicaSet())
    std::ranges::stable_sort(progress.pending, {}, [&](const StaleInstance& one) {
      const protocol::InstanceStatus* status = snapshot.current(one.host, one.id.index);
      return status != nullptr ? observedFrom(one.host, *status).turn() : StopTurn::kBroken;
    });
  const BatchRule rule{.grows = mayGrowBatches(run.manifest(), run.setting.inventory->templates)};
  const bool is_single = rule.beginsWithOne() && !std::exchange(progress.has_begun, true);
  const auto batch = takeBatch(progress.pending, snapshot.desired,
                               is_single ? 1 : batchSize(snapshot, run.manifest(), rule, action));
  Result<void> done = why == Why::kRestored || run.operation.allows_degraded
                          ? Result<void>()
                          : checkOthersServe(snapshot, run.manifest(), action, batch, progress.down,
                                             progress.down_before);
  if (done) done = runBatch(run, snapshot, action, batch, progress);
  for (const StaleInstance& one : batch)
    if (done && run.lease != nullptr) progress.cleared.insert(one.id.index);
  if (!done && sparesOthers(why, progress.result)) progress.result = done;
  if (sparesOthers(why, done)) return;
  std::erase_if(progress.pending, [&](const StaleInstance& one) {
    return !one.is_lost || waitsForNext(done.error().code);
  });
}

Result<void> endFollowing(const Execution& run, const Snapshot& snapshot,
                          FollowProgress& progress) {
  // Record refusals only while other instances still have the old endpoints.
  if (progress.behind.empty()) progress.cleared.merge(std::exchange(progress.refusing, {}));
  if (!progress.refusing.empty() || !snapshot.desired.refused_by.empty())
    CCTL_CHECK(recordEdit(
        run.operation, run.service(),
        recordRefusals(progress.cleared, progress.refusing, snapshot.details.renderings.digest)));
  if (!progress.result && progress.result.error().code != Code::kCancelled)
    run.operation.failed_dependents.insert(run.service());
  return {};
}

}  // namespace cctl::ops

#include "ops/engine/recovery_watch.h"

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "model/core/node_set.h"
#include "ops/advice/remedies.h"
#include "ops/engine/executor.h"
#include "ops/plan/desired_edits.h"

namespace cctl::ops {
namespace {

// While the lock says so, a newer recovery may take it.
void markAsWatching(const std::deque<Execution>& runs, bool is_watching) {
  for (const Execution& run : runs) {
    ChangeRecord holder = run.lease->holder();
    holder.is_watching = is_watching;
    run.lease->note(holder);
  }
}

// A fix must also prove itself where an earlier command has started it. A rollback brings nothing
// that a failing readiness check could be blamed on.
void chooseWatched(const Planned& part, Progress& progress) {
  std::map<InstanceId, Running>& started = progress.results.started;
  if (part.intent.isRollback()) {
    for (auto& [id, running] : started) running.was_impaired = true;
    return;
  }
  for (const ObservedInstance& one : part.plan.kept_running)
    started.try_emplace(one.id,
                        Running{one.host, one.generation, one.version, one.ports, one.restarts});
}

Remedies waysOutOf(const Execution& run, const Planned& part) {
  const Result<Desired> desired = readDesired(run.operation.registers, run.service());
  if (!desired) return {};
  const ServiceFacts facts{
      .service = run.service(), .desired = *desired, .inventory = run.setting.inventory};
  return part.intent.isRollback() ? forFinishedRollback(facts) : forBadChange(facts);
}

std::optional<Error> judgeCrashes(const Execution& run, const Planned& part,
                                  const Progress& progress,
                                  const std::vector<InstanceFailure>& failures) {
  std::set<HostName> crashed;
  std::set<HostName> watched = progress.proven_hosts;
  for (const InstanceFailure& one : failures)
    if (!one.unreachable) crashed.insert(one.host);
  for (const auto& [id, running] : progress.results.started) watched.insert(running.host);
  if (2 * crashed.size() <= watched.size()) return std::nullopt;
  return Error{Code::kPartial,
               withRemedies(fmt::format("it stays deployed, but has failed on {} after its start",
                                        foldNames(crashed)),
                            waysOutOf(run, part))};
}

// A lost host is among the failures, and needs no error.
std::optional<Error> whyWatchHasEnded(const Execution& run) {
  if (run.operation.isCancelled())
    return Error{Code::kCancelled, "it stays deployed, but its watch was interrupted"};
  if (run.lease->held()) return std::nullopt;
  return Error{Code::kPartial,
               "it was deployed, but its watch has ended early: " + run.lease->lost().message};
}

void markAsGood(const Execution& run, const Planned& part, PlanOutcome& outcome) {
  if (part.intent.isRollback() || !provesSpec(part, outcome)) return;
  run.operation.reached("record good");
  const GoodSpec good{run.setting.version.str(), run.setting.digest(),
                      run.operation.runtime().wall()};
  const Result<Desired> recorded = recordEdit(run.operation, run.service(), recordProven(good));
  if (recorded) return;
  outcome.unrecorded = true;
  outcome.error = {Code::kPartial, "the registry was not updated: " + recorded.error().message};
}

}  // namespace

void watchRecovery(const std::deque<Execution>& runs, std::span<const Planned> parts,
                   std::span<Progress> progress, std::span<PlanOutcome> outcomes) {
  Millis longest{0};
  for (const Planned& part : parts) longest = std::max(longest, part.watchAfterCommit());
  const auto has_error = [](const PlanOutcome& one) { return one.error.has_value(); };
  if (longest == Millis(0) || std::ranges::any_of(outcomes, has_error)) return;
  Operation& operation = runs.front().operation;
  if (!operation.runtime().rules().watches_recovery) longest = Millis(0);
  const Timer watch(operation.runtime(), longest);
  markAsWatching(runs, true);
  operation.reached("watch");
  operation.events.phase(fmt::format("{} is deployed; watching it for {}",
                                     runs.front().setting.version, humanDuration(longest)));
  bool is_whole = true;
  for (size_t i = 0; i < parts.size(); ++i) {
    if (parts[i].watchAfterCommit() == Millis(0)) continue;
    chooseWatched(parts[i], progress[i]);
    const std::vector<InstanceFailure>& late = progress[i].results.late_failures;
    const ptrdiff_t earlier = std::ssize(late);
    const bool has_lasted = watchCommitted(runs[i], watch, progress[i]);
    const std::vector<InstanceFailure> found(late.begin() + earlier, late.end());
    PlanOutcome& outcome = outcomes[i];
    outcome.failures.append_range(found);
    outcome.lost = progress[i].lostHosts();
    outcome.error = judgeCrashes(runs[i], parts[i], progress[i], found);
    if (!outcome.error && !has_lasted) outcome.error = whyWatchHasEnded(runs[i]);
    outcome.ended_in_watch = outcome.error.has_value();
    is_whole &= has_lasted && !outcome.error;
  }
  if (!parts.front().intent.isRollback()) markAsWatching(runs, false);  // hooks may follow
  for (size_t i = 0; i < parts.size() && is_whole; ++i)
    if (parts[i].watchAfterCommit() > Millis(0)) markAsGood(runs[i], parts[i], outcomes[i]);
}

}  // namespace cctl::ops

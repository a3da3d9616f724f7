// The steps that stop, signal and remove instances, and that copy the data of stopped ones.
#include <mutex>

#include "ops/core/probe.h"
#include "ops/data/data_copy.h"
#include "ops/engine/steps.h"
#include "ops/runs/job_runs.h"
#include "ops/serving_checks/reload_checks.h"

namespace cctl::ops {
namespace {

// Calls act(instance), which returns what to report, for all instances at once.
template <typename Act>
StepResult signalEach(const Execution& run, const std::vector<Placed>& items, const Act& act) {
  const auto texts = forEachOf<std::string>(run.operation.fleet, items, act);
  StepResult result;
  for (size_t i = 0; i < items.size(); ++i) {
    const auto& [id, host] = items[i];
    if (!texts[i]) {
      result.results.failures.push_back(failureOf(id, host, texts[i].error()));
      continue;
    }
    result.results.signalled.push_back(id);
    run.operation.events.step(id.text(), *texts[i]);
  }
  return result;
}

// The old generation's own settings decide the cure, because this deploy may bring it already.
void warnOfKill(const Execution& run, const OldGeneration& old) {
  const auto lacks_init = [](const std::optional<ContainerSettings>& container) {
    return container && !container->init && !container->auto_init;
  };
  const auto spec = generationOn(run.operation, old.place(), old.generation);
  const char* cure = "make it exit on `stop.signal`, or raise `stop.grace` if it needs longer";
  if (spec && lacks_init(spec->container))
    cure = lacks_init(run.manifest().container)
               ? "process 1 ignores a signal that it has no handler for, so set `init: auto` or "
                 "`init: true`. If it has a handler, raise `stop.grace`"
               : "it still ran without `init`";
  run.operation.events.warning(
      old.id.text(),
      fmt::format("was killed on {} at the end of `stop.grace`{}; {}", old.host,
                  run.manifest().stateful ? ", so it may not have saved its data" : "", cure));
}

}  // namespace

void noteCutSave(const Execution& run, const Placed& where) {
  run.operation.noteUncleanStop(
      where,
      "it did not exit after its stop signal, and was killed, so it may not have saved its data; "
      "make it exit on `stop.signal`, or set `stop.grace`");
}

// A lost host fails the steps that follow.
void runPreStops(const Execution& run, const std::vector<OldGeneration>& leaving) {
  const auto ran = doForEach(run.operation.fleet, leaving, [&](const OldGeneration& old) {
    run.operation.events.step(old.id.text(), fmt::format("running pre_stop on {}", old.host));
    return run.effects.preStop(old.place(), old.generation);
  });
  for (size_t i = 0; i < ran.size(); ++i)
    if (!ran[i] && ran[i].error().code == Code::kFailed)
      run.operation.noteUncleanStop(leaving[i].place(),
                                    withoutHost(leaving[i].host, ran[i].error().message));
}

StepResult perform(const Execution& run, const MarkStep& step, const Progress& /*progress*/) {
  const Held held{run.operation.identity.text(), run.operation.runtime().wall()};
  const auto recorded = recordEdit(run.operation, run.service(), recordRequest(step, held));
  StepResult result;
  if (!recorded) result.error = recorded.error();
  // Any other error leaves it open whether the write happened.
  if (!recorded && recorded.error().code == Code::kNoQuorum) return result;
  result.results.is_marked = true;
  result.committed = step.items;
  return result;
}

// A generation on a lost host is an orphan, which is removed when the host returns.
StepResult perform(const Execution& run, const StopStep& step, const Progress& progress) {
  if (!step.after_runs && !awaitJobRuns(run, step.items, step.in_handover).empty() &&
      run.operation.isCancelled())
    return {.error = Error{Code::kCancelled, "interrupted"}};
  const auto replies = forEachOf<protocol::StopReply>(
      run.operation.fleet, step.items,
      [&](const OldGeneration& old) -> Result<protocol::StopReply> {
        CCTL_TRY(const auto reply,
                 step.after_runs
                     ? run.effects.stopAfterRun(old.place(), old.generation)
                     : run.effects.stop(old.place(), old.generation, 0, step.in_handover));
        if (reply.killed && !reply.cut_save) warnOfKill(run, old);
        run.operation.events.step(
            old.id.text(), reply.run_goes_on
                               ? fmt::format("its run on {} goes on with the old version", old.host)
                               : fmt::format("old process stopped on {}", old.host));
        return reply;
      });
  StepResult result;
  std::vector<Result<void>> errors;
  for (size_t i = 0; i < replies.size(); ++i) {
    const OldGeneration& old = step.items[i];
    if (replies[i] && replies[i]->ended_run) reportEndedRun(run, old.place(), result.results);
    if (replies[i]) result.results.stopped.insert(old.id);
    if (replies[i] && replies[i]->cut_save) noteCutSave(run, old.place());
    if (replies[i]) continue;
    InstanceFailure failure = failureOf(old.id, old.host, replies[i].error());
    if (!failure.unreachable && !run.policy.isRecovery()) {
      errors.emplace_back(fail(replies[i].error()));
      continue;
    }
    // A successor that serves already is worth more than the end of its predecessor.
    failure.is_renewed = !failure.unreachable && progress.results.started.contains(old.id);
    (failure.is_renewed ? result.results.late_failures : result.results.failures)
        .push_back(failure);
  }
  if (const std::optional<Error> error = joinErrors(errors)) return {.error = error};
  return result;
}

StepResult perform(const Execution& run, const HoldStep& step, const Progress& /*progress*/) {
  awaitJobRuns(run, currentGenerations(step.items));
  std::mutex mutex;
  Placement ended_runs;
  Placement cut_saves;
  StepResult result = signalEach(run, step.items, [&](const Placed& one) -> Result<std::string> {
    const Timer timer(run.operation.runtime());
    CCTL_TRY(const auto reply, run.effects.hold(one, cancelWithoutLock(run), step.by));
    const std::lock_guard lock(mutex);
    if (reply.ended_run) ended_runs.push_back(one);
    if (reply.cut_save) cut_saves.push_back(one);
    return fmt::format("stopped on {}{}", one.host,
                       reply.killed ? ", killed after " + humanDuration(timer.elapsed()) : "");
  });
  for (const Placed& one : ended_runs) reportEndedRun(run, one, result.results);
  for (const Placed& one : cut_saves) noteCutSave(run, one);
  return result;
}

StepResult perform(const Execution& run, const SignalStep& step, const Progress& /*progress*/) {
  const auto& reload = run.manifest().reload;
  const bool runs_command = step.number == 0 && reload && reload->command;
  const Millis timeout = runs_command ? reload->command->timeout : Millis(0);
  std::mutex mutex;
  std::map<InstanceId, Running> reloaded;
  StepResult result = signalEach(run, step.items, [&](const Placed& one) -> Result<std::string> {
    std::optional<Running> running;
    if (step.number == 0 && !run.manifest().isJob()) {
      CCTL_TRY(running, awaitReloadable(run, one));
    }
    CCTL_CHECK(run.effects.signal(one, step.number, timeout));
    if (const std::lock_guard lock(mutex); running) reloaded[one.instance] = *running;
    return fmt::format("{} on {}", runs_command ? "reloaded" : "signalled", one.host);
  });
  std::erase_if(result.results.signalled,
                [&](const InstanceId& id) { return reloaded.contains(id); });
  result.results.started = std::move(reloaded);
  return result;
}

// A removal is never undone, so one that fails undoes nothing else either.
StepResult perform(const Execution& run, const ForgetStep& step, const Progress& progress) {
  StepResult result;
  const std::set<InstanceId> failed = progress.failed();
  for (const Placed& one : step.successors)
    if (!failed.contains(one.instance)) result.results.relocated.push_back(one);
  if (!result.results.relocated.empty())
    if (const auto recorded =
            recordEdit(run.operation, run.service(), recordPlaces(result.results.relocated));
        !recorded) {
      result.error = recorded.error();
      return result;
    }
  awaitJobRuns(run, step.items);
  const Desired desired =
      run.manifest().stateful
          ? readDesired(run.operation.registers, run.service()).value_or(Desired())
          : Desired();
  const auto removed = forEachOf<protocol::StopReply>(
      run.operation.fleet, step.items, [&](const OldGeneration& old) {
        const auto owner = desired.placement.find(old.id.index);
        return run.effects.remove(
            old.place(), owner != desired.placement.end() && owner->second != old.host.str());
      });
  for (size_t i = 0; i < removed.size(); ++i) {
    const OldGeneration& old = step.items[i];
    if (removed[i]) {
      if (removed[i]->ended_run) reportEndedRun(run, old.place(), result.results);
      if (removed[i]->cut_save) noteCutSave(run, old.place());
      result.results.removed.push_back({old.id, old.host});
      run.operation.events.step(old.id.text(), fmt::format("removed from {}{}", old.host,
                                                           removed[i]->killed ? ", killed" : ""));
      continue;
    }
    InstanceFailure& failure =
        result.results.late_failures.emplace_back(failureOf(old.id, old.host, removed[i].error()));
    failure.problem =
        fmt::format("{}; the next 'clusterctl sync' completes its removal", failure.problem);
  }
  return result;
}

// A host that knew nothing of an instance must forget it, or it would start it at the next boot.
StepResult perform(const Execution& run, const DiscardStep& step, const Progress& progress) {
  StepResult result;
  result.error =
      joinErrors(doForEach(run.operation.fleet, step.items, [&](const Placed& one) -> Result<void> {
        const auto fresh = progress.results.started.find(one.instance);
        if (fresh == progress.results.started.end()) return {};
        CCTL_CHECK(run.effects.stop(one, fresh->second.generation, fresh->second.before));
        if (step.removed.contains(one.instance)) CCTL_CHECK(run.effects.remove(one));
        return {};
      }));
  for (const Placed& one : step.items) result.ended.push_back(one.instance);
  return result;
}

StepResult perform(const Execution& run, const CopyDataStep& step, const Progress& /*progress*/) {
  for (const Move& move : step.items) {
    const Result<void> copied = run.operation.fleet.await(move.to).and_then([&](const auto* host) {
      return copyData(run.effects, move, accountOn(*host, *run.setting.inventory, run.manifest()));
    });
    if (!copied)
      return {.error = copied.error().context(fmt::format("cannot copy the data of {}", move.id))};
  }
  return {};
}

}  // namespace cctl::ops

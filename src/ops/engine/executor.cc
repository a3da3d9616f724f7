#include "ops/engine/executor.h"

#include <algorithm>
#include <span>
#include <utility>

#include "model/core/node_set.h"
#include "ops/core/probe.h"
#include "ops/engine/steps.h"
#include "ops/engine/steps_early_start.h"
#include "ops/ingress/answer_watch.h"
#include "ops/plan/pre_stops.h"
#include "ops/plan/undo_order.h"
#include "ops/serving/joint_turn.h"
#include "ops/serving_checks/lapses.h"
#include "ops/serving_checks/peers.h"
#include "ops/serving_checks/replica_set.h"

namespace cctl::ops {
namespace {

StepResult performAny(const Execution& run, const Step& step, const Progress& progress) {
  return std::visit([&](const auto& one) { return perform(run, one, progress); }, step);
}

// Once the operator's request is recorded, the rest of its wave must follow.
Result<void> checkNotInterrupted(const Execution& run, const Progress& progress) {
  if (run.operation.isCancelled() && !progress.results.is_marked)
    return fail(Code::kCancelled, "interrupted");
  return {};
}

// The current wave may have withdrawn these instances, and then have lost their hosts.
void republishUnreached(const Execution& run, const std::vector<InstanceFailure>& failures,
                        Progress& progress) {
  std::set<InstanceId> withdrawn;
  for (const Step& done : std::span(progress.done).subspan(progress.wave_start))
    if (const auto* withdraw = std::get_if<WithdrawStep>(&done); withdraw && withdraw->is_temporary)
      withdrawn.insert(withdraw->items.begin(), withdraw->items.end());
  RestoreStep restore;
  for (const InstanceFailure& one : failures)
    if (one.unreachable && withdrawn.contains(one.id) && mayStillServe(run, one.id, progress))
      restore.items.push_back(one.id);
  executeUndo(run, planOf({restore}), progress);
}

// Fails if the budgets are spent. Otherwise it rolls the failed instances back alone.
Result<void> containFailures(const Execution& run, const std::vector<InstanceFailure>& failures,
                             Progress& progress) {
  CCTL_CHECK(checkNotInterrupted(run, progress));
  const std::optional<Error> spent = whyPlanEnds(run.policy, run.skipped.size(), progress);
  if (spent && run.policy.undoes()) return fail(*spent);
  if (spent) progress.spent = spent;
  if (run.before_undo)
    run.before_undo(progress, spent.value_or(Error{Code::kFailed, failures.back().text()}));
  std::set<InstanceId> reachable;
  for (const InstanceFailure& one : failures) {
    if (!one.unreachable) reachable.insert(one.id);
    if (run.policy.is_supervised)
      run.operation.events.onEvent({OpEventKind::kFailure,
                                    one.id.text(),
                                    fmt::format("failed on {}: {}", one.host, one.problem),
                                    {}});
  }
  executeUndo(run, planUndoAlone(progress, reachable), progress);
  republishUnreached(run, failures, progress);
  if (const std::optional<Error> stop = whyRecoveryStops(run.policy, progress);
      stop && run.operation.runtime().rules().stops_after_loss)
    progress.spent = stop;
  return {};
}

// `known` is the result of `first`, if that has run already.
Result<void> performAndAdvance(const Execution& run, const Step& first, Progress& progress,
                               std::optional<StepResult> known = {}) {
  for (std::optional<Step> next = first; next;) {
    const Step step = without(*next, progress.failed());
    if (isEmpty(step)) break;
    StepResult result = known ? *std::exchange(known, {}) : performAny(run, step, progress);
    next = result.rest;
    const std::optional<Error> error = result.error;
    const std::vector<InstanceFailure> failures = result.results.failures;
    advance(progress, std::move(result));
    if (error) return fail(*error);
    if (!failures.empty()) CCTL_CHECK(containFailures(run, failures, progress));
  }
  return {};
}

// Clients are sent only to instances that were seen ready just now.
ObserveStep checkBefore(const Step& step, const Progress& progress) {
  ObserveStep check;
  if (const auto* publish = std::get_if<PublishStep>(&step);
      publish != nullptr && !publish->is_return)
    check.items = publish->items;
  if (const auto* commit = std::get_if<CommitMoveStep>(&step))
    for (const Move& move : commit->items)
      if (progress.results.started.contains(move.id)) check.items.push_back(move.id);
  return check;
}

// An observation without a duration adds nothing to the check before the next step.
bool isCoveredByNext(const Wave& wave, size_t index, const Progress& progress) {
  const auto* observe = std::get_if<ObserveStep>(&wave.steps[index]);
  return observe != nullptr && observe->duration == Millis(0) && index + 1 < wave.steps.size() &&
         checkBefore(wave.steps[index + 1], progress).items == observe->items;
}

bool isCoveredByStart(const Wave& wave, size_t index) {
  const auto* start = index == 0 ? nullptr : std::get_if<StartStep>(&wave.steps[index - 1]);
  return start != nullptr && start->publishes;
}

// A failed instance is skipped by the step, and so keeps its role.
Result<void> handOverBefore(const Execution& run, const Step& planned, Progress& progress) {
  if (progress.pre_stops.empty()) return {};
  const Step step = without(planned, progress.failed());
  std::vector<OldGeneration> leaving;
  std::erase_if(progress.pre_stops, [&](const OldGeneration& old) {
    if (!takesOutOfService(step, old, progress.results)) return false;
    leaving.push_back(old);
    return true;
  });
  if (leaving.empty()) return {};
  run.operation.reached("pre_stop");
  runPreStops(run, leaving);
  return checkNotInterrupted(run, progress);
}

Result<void> executeStep(const Execution& run, const Wave& wave, size_t index, EarlyStart& early,
                         Progress& progress) {
  const Step& planned = wave.steps[index];
  if (isEmpty(without(planned, progress.failed())) || isCoveredByStart(wave, index)) return {};
  if (!early.hasStarted(wave)) run.operation.reached(stepName(planned));
  CCTL_CHECK(checkNotInterrupted(run, progress));
  if (run.lease != nullptr && !run.lease->regain()) return fail(run.lease->lost());
  CCTL_CHECK(handOverBefore(run, planned, progress));
  CCTL_CHECK(performAndAdvance(run, checkBefore(planned, progress), progress));
  progress.done.push_back(without(planned, progress.failed()));
  return isCoveredByNext(wave, index, progress)
             ? Result<void>()
             : performAndAdvance(run, planned, progress, early.take(wave));
}

// Failures within the budget leave the rest of the batch under watch.
Result<void> finishWatch(const Execution& run, std::vector<InstanceId> ids, const Timer& watch,
                         Progress& progress) {
  run.operation.reached("watch");
  if (!watch.passed())
    run.operation.events.phase(
        fmt::format("watching the first batch for {}", humanDuration(watch.left())));
  for (;;) {
    const std::set<InstanceId> failed = progress.failed();
    std::erase_if(ids, [&](const InstanceId& id) {
      return failed.contains(id) || !progress.results.started.contains(id);
    });
    if (ids.empty()) return {};
    StepResult result = watchBatch(run, ids, watch, progress);
    explainWatchFailures(run, progress, result.results.failures);
    advance(progress, result);
    if (result.error) return fail(*result.error);
    if (result.results.failures.empty()) return checkNotInterrupted(run, progress);
    CCTL_CHECK(containFailures(run, result.results.failures, progress));
  }
}

// The peers are asked before the wave withdraws its instances, and again after their drain.
Result<std::optional<Shortfall>> askPeersBefore(const Execution& run, const Wave& wave,
                                                size_t index, const Progress& progress) {
  const bool ends_drain = index > 0 && std::holds_alternative<DrainStep>(wave.steps[index - 1]);
  if (wave.keeps == 0 || (index > 0 && !ends_drain)) return std::nullopt;
  const std::set<InstanceId> failed = progress.failed();
  std::vector<InstanceId> leaving = takenDownBy(wave);
  std::erase_if(leaving, [&](const InstanceId& id) { return failed.contains(id); });
  return askPeers(run, leaving, wave.keeps, progress);
}

// Ends early, with the reason, if the service cannot spare the wave's instances. The time of the
// watch passes during the drain, and while the answers to visitors are watched.
Result<std::optional<Shortfall>> executeSteps(const Execution& run, const Wave& wave,
                                              AnswerWatch& answers, EarlyStart& early,
                                              Progress& progress, size_t first = 0) {
  std::optional<Timer> watch;
  for (size_t i = first; i < wave.steps.size(); ++i) {
    if (early.isDue() && std::holds_alternative<DrainStep>(wave.steps[i])) {
      Result<std::optional<Shortfall>> rest;
      early.runBeside(progress, [&] {
        rest = executeSteps(run, wave, answers, early, progress, i);
        return rest && !progress.spent;
      });
      return rest;
    }
    CCTL_TRY(std::optional<Shortfall> shortfall, askPeersBefore(run, wave, i, progress));
    if (shortfall) return shortfall;
    answers.beforeStep(wave, i, progress);
    CCTL_CHECK(executeStep(run, wave, i, early, progress));
    if (!wave.watched.empty() && isStepOf<PublishStep, ReloadStep, SignalStep>(wave.steps[i]))
      watch.emplace(run.operation.runtime(), wave.watch);
    CCTL_CHECK(answers.afterStep(wave, i, progress));
  }
  if (wave.skips_watch)
    run.operation.events.phase("not watching this batch, because it was failing before too");
  if (watch) CCTL_CHECK(finishWatch(run, wave.watched, *watch, progress));
  return std::nullopt;
}

// Deals with the crashes and lapses of the instances that the plan has started. A removal cannot be
// undone, so nothing is rolled back after one.
Result<void> containSetbacks(const Execution& run, Progress& progress, bool is_end,
                             std::optional<size_t> sample = {}) {
  if (!run.policy.is_supervised) return {};
  std::vector<InstanceFailure> unconfirmed;
  if (is_end) {
    CCTL_TRY(unconfirmed, confirmReadiness(run, progress));
  }
  auto [failures, has_lapse] = findSetbacks(run, progress, sample);
  if (failures.empty()) failures = std::move(unconfirmed);
  std::vector<InstanceFailure> late;
  if (failures.empty() && has_lapse && progress.heeds_lapses) {
    CCTL_TRY(LastingLapses lapses, awaitEndOfLapses(run, progress, is_end));
    failures = std::move(lapses.blamed);
    late = std::move(lapses.unexplained);
  }
  if (!progress.results.removed.empty()) late.append_range(std::exchange(failures, {}));
  for (InstanceFailure& one : late) one.is_renewed = true;
  progress.results.late_failures.append_range(late);
  progress.results.failures.append_range(failures);
  return failures.empty() ? Result<void>() : containFailures(run, failures, progress);
}

// While the service cannot spare the wave's instances, they stay published. If that lasts, the plan
// ends without a rollback, which would stop further instances. A repair is tried again later.
Result<void> executeWhenSpared(const Execution& run, const Wave& wave, AnswerWatch& answers,
                               EarlyStart& early, Progress& progress) {
  constexpr Millis kTryAgainEvery{500};
  Runtime& runtime = run.operation.runtime();
  std::optional<Timer> end;
  for (std::string reported; !progress.spent;) {
    beginWave(progress, wave);
    std::vector<OldGeneration> pre_stops = progress.pre_stops;
    CCTL_TRY(const std::optional<Shortfall> shortfall,
             executeSteps(run, wave, answers, early, progress));
    if (!shortfall) break;
    progress.pre_stops = std::move(pre_stops);  // they serve again, and may get their roles back
    if (progress.done.size() > progress.wave_start)
      executeUndo(run, planUndo(progress, progress.wave_start), progress);
    CCTL_CHECK(containSetbacks(run, progress, false));
    if (!end) end.emplace(runtime, run.manifest().health.start_timeout);
    if (!shortfall->may_end || end->passed() || !run.policy.is_supervised) {
      const std::string why =
          shortfall->text +
          "; repeat the command once more instances serve, or add --allow-degraded";
      if (run.policy.isRecovery() && !servesAnywhere(progress))
        return fail(Code::kFailed, "{}", why);
      progress.spent = Error{run.policy.is_supervised ? Code::kPartial : Code::kFailed, why};
      break;
    }
    if (std::exchange(reported, shortfall->text) != shortfall->text)
      run.operation.events.phase("waiting: " + reported);
    CCTL_CHECK(runtime.sleep(kTryAgainEvery, run.operation.cancel));
  }
  return {};
}

// Fails the instances that the wave would withdraw from a host that is known not to answer, so that
// they stay published.
Result<void> passLostHosts(const Execution& run, const Wave& wave, Progress& progress) {
  if (!run.policy.is_supervised || takenDownBy(wave).empty() ||
      !run.operation.runtime().rules().keeps_unreachable_published)
    return {};
  const Plan part = planOf(wave.steps);
  Placement renewed = itemsOf<StartStep>(part);
  for (const OldGeneration& one : itemsOf<RestartStep>(part)) renewed.push_back(one.place());
  const std::set<HostName> lost = progress.lostHosts();
  std::erase_if(renewed, [&](const Placed& one) {
    return !lost.contains(one.host) && !run.operation.deaf.contains(one.host);
  });
  const auto reports =
      probeHosts(run.operation.fleet, hostsOf(renewed), run.service().str(), run.operation.cancel);
  std::vector<InstanceFailure> failures;
  for (const auto& [id, host] : renewed)
    if (const auto& report = reports.at(host); !report && report.error().code == Code::kUnreachable)
      failures.push_back(failureOf(id, host, report.error()));
  if (failures.empty()) return {};
  beginWave(progress, {});
  progress.results.failures.append_range(failures);
  return containFailures(run, failures, progress);
}

// All started instances are verified before and after the last wave, which has the removals.
Result<void> executeWave(const Execution& run, const Plan& plan, size_t index, AnswerWatch& answers,
                         EarlyStart& early, Progress& progress) {
  const Wave& wave = plan.waves[index];
  early.setNext(index + 1 < plan.waves.size() ? &plan.waves[index + 1] : nullptr);
  const bool has_master = run.operation.fleet.isWatched() || !run.operation.secrets.runs_sources;
  if (index > 0 && has_master && !progress.to_start.empty()) {
    beginWave(progress, {});
    CCTL_CHECK(checkOtherHosts(run, progress));
  }
  if (!early.hasStarted(wave)) reportWave(run, wave);
  CCTL_CHECK(passLostHosts(run, wave, progress));
  CCTL_CHECK(executeWhenSpared(run, wave, answers, early, progress));
  CCTL_CHECK(observeStandbys(run, wave, progress));
  const bool is_near_end = index + 2 >= plan.waves.size();
  return containSetbacks(run, progress, index + 1 == plan.waves.size(),
                         is_near_end ? std::nullopt : std::optional(index));
}

// An earlier run of the rollout may not have observed its instances to the end.
Result<void> observeKept(const Execution& run, const Plan& plan, Progress& progress) {
  ObserveStep step{{}, run.manifest().upgrade.observe};
  if (!plan.resumes || step.duration == Millis(0)) return {};
  for (const ObservedInstance& one : plan.kept_running) {
    step.items.push_back(one.id);
    progress.results.started[one.id] = {one.host, one.generation, one.version, one.ports,
                                        one.restarts};
  }
  CCTL_CHECK(performAndAdvance(run, step, progress));
  advance(progress, {.ended = step.items});
  return {};
}

// An undo would stop further members, so the earlier waves stay if this fails.
Result<void> awaitMembers(const Execution& run, Plan& plan, size_t next, Progress& progress) {
  beginWave(progress, {});
  Result<void> turn = awaitTurn(run, plan.waves, next).transform([&](std::set<InstanceId> ready) {
    progress.standbys = std::move(ready);
  });
  if (turn || turn.error().code == Code::kCancelled) return turn;
  progress.is_undoable = false;
  if (next > 0) turn.error().code = Code::kPartial;
  return turn;
}

Result<void> executeAll(const Execution& run, Plan plan, Progress& progress) {
  progress.first_there.insert(plan.first_there.begin(), plan.first_there.end());
  progress.pre_stops = plan.pre_stops;
  progress.excused = plan.excused;
  progress.is_undoable = false;
  // A failover runs one plan per instance, and restores no endpoints.
  if (run.lease != nullptr && !run.push_moved) CCTL_CHECK(observeBefore(run, plan, progress));
  progress.is_undoable = true;
  CCTL_CHECK(observeKept(run, plan, progress));
  const StepResult adopted = adoptKept(run, plan, progress);
  advance(progress, adopted);
  progress.is_undoable = !adopted.error;
  if (adopted.error) return fail(*adopted.error);
  AnswerWatch answers(run, plan, progress);
  CCTL_CHECK(answers.begin(progress));
  EarlyStart early(run);
  Result<void> done;
  for (size_t i = 0; i < plan.waves.size() && done && !progress.spent; ++i) {
    if (plan.guards_members) CCTL_CHECK(awaitMembers(run, plan, i, progress));
    done = executeWave(run, plan, i, answers, early, progress);
  }
  executeUndo(run, early.abandon(progress), progress);
  CCTL_CHECK(done);
  advance(progress, findLostSince(run, progress));
  return {};
}

// An undo could only withdraw a member whose host does not answer, and never restore it.
void keepUnreachedMembers(const Execution& run, Progress& progress) {
  const std::set<InstanceId> failed = progress.failed();
  Placement renewed;
  for (const auto& [id, running] : progress.results.started)
    if (!failed.contains(id)) renewed.push_back({id, running.host});
  const auto reports =
      probeHosts(run.operation.fleet, hostsOf(renewed), run.service().str(), nullptr);
  for (const auto& [id, host] : renewed) {
    if (const auto& report = reports.at(host); report || report.error().code != Code::kUnreachable)
      continue;
    progress.results.pinned.insert(id);
    progress.results.undo_errors.push_back(
        {Code::kPartial,
         fmt::format("{} stays at {}: {} cannot be reached", id, run.setting.version, host)});
  }
}

void undoInTurns(const Execution& run, const Plan& plan, Progress& progress) {
  keepUnreachedMembers(run, progress);
  std::vector<Wave> waves = undoByMember(plan).waves;
  for (size_t i = 0; i < waves.size(); ++i) {
    chooseNextUndo(run, waves, i);
    executeUndo(run, planOf(waves[i].steps, waves[i].title), progress);
  }
  executeUndo(run, planOf(plan.waves.back().steps), progress);
}

// The instances that do not serve are restored first, so that they can serve for the others. The
// last ones that serve keep their new generation. As on the way forward, the peers are asked before
// the withdrawal, and again after the drain.
void undoWhileServing(const Execution& run, const Plan& plan, Progress& progress) {
  auto peers = observePeers(run, progress);
  if (!peers) return executeUndo(run, plan, progress);  // without a quorum, it withdraws nothing
  for (const InstanceId& id : progress.failed()) peers->serving.erase(id);
  for (const Wave& wave : undoBrokenFirst(plan, peers->serving).waves) {
    std::vector<InstanceId> leaving = takenDownByUndo(wave, progress);
    std::erase_if(leaving, [&](const InstanceId& id) {
      return !peers->serving.contains(id) || progress.results.repaired.contains(id);
    });
    const auto ask = [&, keeps = keptByUndo(wave, progress)] {
      return askPeers(run, leaving, keeps, progress).value_or(std::nullopt);
    };
    std::optional<Shortfall> shortfall = ask();
    if (!shortfall) {
      executeUndo(run, planOf(wave.steps, wave.title), progress);
      shortfall = ask();
      if (shortfall) executeUndo(run, planOf({PublishStep{leaving, true}}), progress);
    }
    if (!shortfall) continue;
    progress.results.pinned.insert(leaving.begin(), leaving.end());
    progress.results.undo_errors.push_back(
        {Code::kPartial, fmt::format("{} stays at {}: {}", foldNames(leaving), run.setting.version,
                                     shortfall->text)});
  }
}

// Undoing these would take away what clients have gained. A move is undone all the same, because
// its new place is not recorded.
void keepRepaired(const Execution& run, Progress& progress) {
  const std::set<InstanceId> repaired = findRepaired(progress);
  if (repaired.empty() || run.policy.is_all_or_nothing) return;
  const auto peers = observePeers(run, progress);
  if (!peers) return;  // without a quorum, the undo withdraws nothing
  for (const Replica& one : replicasOf(peers->snapshot)) {
    if (!repaired.contains(one.id()) || !one.serves()) continue;
    const Running& started = progress.results.started.at(one.id());
    if (started.host != one.endpoint->host || started.generation != one.status->generation)
      continue;
    progress.results.pinned.insert(one.id());
    progress.results.repaired.insert(one.id());
  }
}

}  // namespace

Progress execute(const Execution& run, const Plan& plan, Progress progress) {
  if (const Result<void> done = executeAll(run, plan, progress); !done)
    progress.error = done.error();
  return progress;
}

void verifyStarted(const Execution& run, Progress& progress) {
  if (const Result<void> done = containSetbacks(run, progress, true); !done)
    progress.error = done.error();
}

bool watchCommitted(const Execution& run, const Timer& watch, Progress& progress) {
  Results& results = progress.results;
  for (;;) {
    std::set<InstanceId> failed = progress.failed();
    for (const InstanceFailure& one : results.late_failures) failed.insert(one.id);
    std::vector<InstanceId> ids;
    for (const auto& [id, running] : results.started)
      if (!failed.contains(id) && !run.operation.deaf.contains(running.host)) ids.push_back(id);
    if (ids.empty()) return true;
    StepResult seen = watchBatch(run, ids, watch, progress);
    if (run.operation.isCancelled() || !run.lease->held()) return false;
    for (InstanceFailure& one : seen.results.failures) one.is_renewed = true;
    results.late_failures.append_range(seen.results.failures);
    if (!seen.results.failures.empty()) continue;
    if (watch.passed()) return true;
    for (const InstanceFailure& one : perform(run, ObserveStep{ids}, progress).results.failures)
      if (one.unreachable) results.late_failures.push_back(one);
    return false;
  }
}

void finishWave(const Execution& run, const Wave& rest, Progress& progress) {
  AnswerWatch none(run, Plan(), progress);
  EarlyStart no_next_wave(run);
  if (const auto done = executeSteps(run, rest, none, no_next_wave, progress); !done)
    progress.error = done.error();
}

void executeUndo(const Execution& run, const Plan& plan, Progress& progress) {
  for (const Wave& wave : plan.waves) {
    if (!wave.title.empty()) run.operation.reached(wave.title);
    for (const Step& planned : wave.steps) {
      const Step step = without(planned, progress.results.pinned);
      if (isEmpty(step)) continue;
      StepResult result = performAny(run, step, progress);
      if (result.error) result.results.undo_errors.push_back(*result.error);
      advance(progress, std::move(result));
    }
  }
}

void undo(const Execution& run, Progress& progress) {
  if (!progress.error || !progress.is_undoable || run.lease == nullptr) return;
  if (!(progress.error->code == Code::kLocked ? run.lease->confirm() : run.lease->regain())) {
    progress.lock_lost = run.lease->lost();
    return;
  }
  const bool interrupted = progress.error->code == Code::kCancelled;
  if (!interrupted && run.before_undo) run.before_undo(progress, *progress.error);
  keepRepaired(run, progress);
  const std::set<InstanceId>& repaired = progress.results.repaired;
  run.operation.events.phase(fmt::format(
      "{}; rolling back {} to {}{}", interrupted ? "interrupted" : "a step has failed",
      undoesEverything(progress, run.policy) ? "this command's changes" : "the unfinished change",
      run.service(), repaired.empty() ? "" : ", except for " + foldNames(repaired)));
  const Plan plan = planUndo(progress, undoFrom(progress, run.policy));
  if (run.manifest().isReplicaSet()) return undoInTurns(run, plan, progress);
  const auto needs_peers = [&](const Wave& wave) { return keptByUndo(wave, progress) > 0; };
  if (std::ranges::any_of(plan.waves, needs_peers)) return undoWhileServing(run, plan, progress);
  executeUndo(run, plan, progress);
}

PlanOutcome executeOrUndo(const Execution& run, const Plan& plan) {
  Progress progress = execute(run, plan);
  undo(run, progress);
  return outcomeOf(progress, run.policy);
}

}  // namespace cctl::ops

// The step that gives instances the new endpoints of their dependencies.
#include <csignal>

#include "model/core/escape_sequences.h"
#include "ops/engine/steps.h"
#include "ops/plan/dependent_plan.h"
#include "ops/rendering/renderings.h"

namespace cctl::ops {
namespace {

using protocol::InstanceState;

// How far one instance has come.
struct Following {
  std::optional<Running> rewritten{};
  bool may_stay_down = false;
};

// A stopped stand-in if its host no longer has the generation.
Result<protocol::InstanceStatus> statusOf(const Execution& run, const OldGeneration& one) {
  CCTL_TRY(const HostReport report,
           reportOf(run.operation.fleet, one.host, run.service().str(), run.operation.cancel));
  const auto* status = findGeneration(report.instances, one.id.index, one.generation);
  return status != nullptr ? *status : protocol::InstanceStatus();
}

// Many programs read their files only some moments after the signal. One that it ends is restarted
// by its shim, which is waited for too.
Result<void> awaitSettled(const Execution& run, const OldGeneration& one) {
  constexpr Millis kSettled{300};
  constexpr Millis kPollEvery{100};
  Runtime& runtime = run.operation.runtime();
  const Millis stays = std::max(kSettled, run.manifest().upgrade.observe);
  const Timer end(runtime, run.manifest().health.start_timeout + stays);
  Timer settled(runtime, stays);
  for (int ready_pid = 0;;) {
    CCTL_TRY(const protocol::InstanceStatus status, statusOf(run, one));
    const bool is_ready = status.state == InstanceState::kReady;
    if (is_ready && status.pid != ready_pid) settled = Timer(runtime, stays);
    ready_pid = is_ready ? status.pid : 0;
    if (ready_pid != 0 && settled.passed()) return {};
    if (!status.wanted && status.state != InstanceState::kFailed) return {};  // stopped on request
    if (status.keepsFailing() || end.passed())
      return fail(Code::kFailed, "{} {} after it was notified of the new endpoints", one.id,
                  is_ready ? "does not stay ready"
                           : "is " + std::string(protocol::stateName(status.state)));
    CCTL_CHECK(runtime.sleep(kPollEvery, run.operation.cancel));
  }
}

Result<void> follow(const Execution& run, const ReconfigureStep& step, const OldGeneration& one,
                    const EndpointsByService& endpoints, Following& following) {
  CCTL_TRY(const auto running, generationOn(run.operation, one.place(), one.generation));
  CCTL_TRY(const auto fresh,
           renderAgain(run.operation, run.manifest(), one.host, running, endpoints));
  Running rewritten{one.host, one.generation, Version(fresh.version), fresh.ports};
  rewritten.primary_probe = running.primary_probe;
  const bool reloads = step.action == OnChange::kReload;
  CCTL_TRY(auto before,
           step.action == OnChange::kNone ? protocol::InstanceStatus() : statusOf(run, one));
  if (reloads && before.state == InstanceState::kStarting) {  // the signal could end it
    (void)awaitSettled(run, one);
    CCTL_TRY(before, statusOf(run, one));
  }
  const bool must_serve = (before.state == InstanceState::kReady && !before.crash_loop) ||
                          step.must_serve.contains(one.id.index);
  const char* which = step.is_rollback ? "endpoints that are back" : "new endpoints";
  // It may keep failing because of the earlier endpoints.
  if (step.action != OnChange::kRestart && !before.keepsFailing()) {
    CCTL_CHECK(run.effects.reconfigure(one.place(), fresh, before.pid != 0 ? SIGHUP : 0));
    following = {rewritten, step.is_rollback};
    run.operation.events.step(one.id.text(), fmt::format("config follows the {}{}", which,
                                                         before.pid != 0 ? ", reloaded" : ""));
    return reloads && must_serve ? awaitSettled(run, one) : Result<void>();
  }
  if (run.lease == nullptr) return {};  // the holder of the lock may be starting another generation
  following.may_stay_down = step.is_rollback || !must_serve;
  CCTL_TRY(const auto reply, run.effects.restart(one.place(), &fresh));
  following.rewritten = rewritten;
  if (reply.state != InstanceState::kReady)
    return fail(Code::kFailed, "{}: not ready after its restart: {}{}", one.id, reply.problem,
                reply.exit && !reply.exit->last_lines.empty()
                    ? "; it said: " + withoutEscapeSequences(reply.exit->last_lines.back())
                    : "");
  run.operation.events.step(one.id.text(), fmt::format("restarted with the {}", which));
  return reloads || run.manifest().upgrade.observe == Millis(0) ? Result<void>()
                                                                : awaitSettled(run, one);
}

}  // namespace

StepResult perform(const Execution& run, const ReconfigureStep& step,
                   const Progress& /*progress*/) {
  const auto endpoints = endpointsFor(run.operation.registers, run.manifest());
  if (!endpoints) return {.error = endpoints.error()};
  std::vector<Following> all(step.items.size());
  std::vector<Result<void>> done(all.size());
  run.operation.runtime().forEach(all.size(), run.operation.fleet.forks(), [&](size_t i) {
    done[i] = follow(run, step, step.items[i], *endpoints, all[i]);
  });
  StepResult result;
  const bool restarts = step.action == OnChange::kRestart;
  for (size_t i = 0; i < all.size(); ++i) {
    const OldGeneration& one = step.items[i];
    if (all[i].rewritten) result.results.signalled.push_back(one.id);
    if (all[i].rewritten && done[i] && restarts) result.results.started[one.id] = *all[i].rewritten;
    if (done[i]) continue;
    const bool is_excused = all[i].may_stay_down && !waitsForNext(done[i].error().code);
    if (is_excused || (restarts && !readyFor(run.operation.fleet, one.place(), one.generation)))
      result.results.down.insert(one.id);
    if (is_excused)
      run.operation.events.warning(
          one.id.text(),
          fmt::format("{}: {}",
                      step.is_rollback ? "does not run with the endpoints of before either"
                                       : "is down, as it was before",
                      done[i].error().message));
    else
      result.results.failures.push_back(failureOf(one.id, one.host, done[i].error()));
  }
  return result;
}

}  // namespace cctl::ops

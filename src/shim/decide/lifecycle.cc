// To learn what follows a crash, read the section "Exits" from top to bottom.
#include "shim/decide/lifecycle.h"

#include <algorithm>
#include <csignal>

#include "protocol/exit_events.h"
#include "shim/decide/job_plan.h"
#include "shim/decide/redaction.h"
#include "shim/decide/reports.h"
#include "shim/decide/start_turns.h"
#include "shim/decide/status.h"

namespace cctl::shim {
namespace {

using protocol::AlertKind;
using protocol::EventKind;
using protocol::ExitReport;
using protocol::RestartWhen;

constexpr Millis kClearWithin{2'000};   // what survives SIGKILL for this long hangs in the kernel
constexpr Millis kAbortWithin{5'000};   // for a handler of SIGABRT, such as one that prints a trace
constexpr Millis kStacksWithin{2'000};  // for a JVM to print its thread dump
constexpr Millis kDumpWithin{300'000};
constexpr Millis kDumpPoll{1'000};
constexpr Millis kLeastWaitAfterAdoption{1'000};
constexpr Millis kWallClockPoll{20'000};  // deadlines use the steady clock, and schedules do not
constexpr Millis kStandbyPoll{1'000};
constexpr Millis kTurnPoll{250};
constexpr Millis kDataPoll{2'000};
constexpr Millis kLeastSlowRetry{5'000};
constexpr size_t kLongestStatusText = 500;
constexpr char kRunInterrupted[] = "interrupted; its exit status is not known";
constexpr char kRunOverlaps[] = "the previous run had not finished";
constexpr char kRunStopped[] = "stopped before it had finished";

// Applies one event to a Transition. An event that does not concern the phase is ignored.
class LifecycleStep {
 public:
  LifecycleStep(Transition& next, const Situation& situation) : next_(next), in_(situation) {}

  void apply(const LifecycleEvent& event) {
    if (in_.signals.main_dumps_core && mayEndProcess(event) && process_ &&
        is(Phase::kPreStart, Phase::kStarting, Phase::kReady, Phase::kUnhealthy))
      return awaitCrash();
    std::visit([this](const auto& one) { handle(one); }, event);
  }

 private:
  // ---- Requests ----

  void handle(const on::Start&) {
    const bool joins = state_.start_request.has_value();
    if (!joins) state_.start_request = {in_.now};
    record_.up = true;
    record_.finishes_run = false;
    if (state_.on_schedule) emit(act::Promote{});
    if (state_.on_schedule || is(Phase::kReady, Phase::kUnhealthy)) return answerStarts();
    if (state_.stop_reason != StopReason::kNone) return setStopReason(StopReason::kRestart);
    // An automatic restart is prepared again: it may have read the release before its repair.
    if (isIdle() || (is(Phase::kPreparing) && !joins)) startAfresh();
  }

  void handle(const on::Restart&) {
    state_.on_schedule = record_.booting = record_.finishes_run = false;
    if (isIdle()) return handle(on::Start{});
    state_.start_request = {.at = in_.now, .is_restart = true};
    record_.up = true;
    emit(act::Remember{});  // or the next supervisor would take a clean exit as final
    stopFor(StopReason::kRestart);
  }

  void handle(const on::Stop& stop) {
    if (!stop.until_next_shim) record_.up = record_.booting = false;
    record_.finishes_run = stop.after_run && state_.on_schedule && (!isIdle() || awaitsRetry());
    if (record_.finishes_run) return emit(act::AnswerStops{.run_goes_on = true});
    if (awaitsRetry() && !stop.until_next_shim)
      finishRun(job_, RunOutcome::kStopped, kRunStopped, in_.wall);
    state_.on_schedule = false;
    if (state_.start_request) state_.start_request->is_restart = false;
    if (!state_.isEnding()) attempt_.stopped_for = stop.reason;
    if (!isIdle()) return stopFor(StopReason::kRequest);
    if (!is(Phase::kStopped)) rest(Phase::kStopped);
    emit(act::AnswerStops{});
  }

  void handle(const on::Kill&) {
    if (!is(Phase::kStopping, Phase::kDumping)) return;
    attempt_.awaits_stacks = false;
    killUnsaved(spec_.stateful, "killed on request, before it had exited");
  }

  void handle(const on::Signaled& sent) { attempt_.operator_signal = sent.signal; }

  void handle(const on::Deadline&) {
    if (!std::exchange(state_.deadline, std::nullopt)) return;
    if (is(Phase::kPreStart))
      return timeOut("pre_start timed out after " + formatDuration(hookTimeout()));
    if (is(Phase::kStarting)) return onStartTimeout();
    if (is(Phase::kReady) && !spec_.schedule) return countReadyTime();
    if (is(Phase::kReady))
      return timeOut("timed out after " + formatDuration(*spec_.schedule->timeout));
    if (is(Phase::kStopping) && std::exchange(attempt_.awaits_stacks, false)) return signalStop();
    if (is(Phase::kStopping) && keepsSaving()) return;
    if (is(Phase::kStopping, Phase::kDumping) && postponeKill()) return;
    if (is(Phase::kStopping)) return onGraceOver();
    if (is(Phase::kDumping)) return onDumpOver();
    if (is(Phase::kClearing)) return attempt_.main_ended ? emit(act::Abandon{}) : killAll();
    if (is(Phase::kBackoff)) return retry();
    if (is(Phase::kScheduled)) followSchedule();
  }

  // ---- Starts ----

  void startAfresh() {
    forgetBackoff();
    record_.restarts = record_.crashes = 0;
    state_.turn = {};
    prepare(StartCause::kRequestOrBoot);
  }

  void retry() {
    StartTurn& turn = state_.turn;
    if (turn.isDue() && !in_.has_free_turn) {
      if (std::exchange(turn.stage, StartTurn::Stage::kAwaited) == StartTurn::Stage::kNeeded)
        journal(EventKind::kBackoff, kAwaitsStartTurn);
      return enter(Phase::kBackoff, kTurnPoll);
    }
    turn.stage = turn.isDue() ? StartTurn::Stage::kHeld : StartTurn::Stage::kNone;
    prepare(state_.awaits_data ? StartCause::kRequestOrBoot : StartCause::kCrash);
  }

  void prepare(StartCause cause) {
    attempt_ = {};
    process_.reset();  // of a process that ended while the spec could not be read
    record_.booted_at.reset();
    enter(Phase::kPreparing);
    emit(act::Prepare{cause});
  }

  void handle(const on::DependenciesSettled&) {
    if (state_.awaits_dependencies) prepare(StartCause::kRequestOrBoot);
  }

  void handle(const on::Prepared&) {
    if (!is(Phase::kPreparing)) return;
    if ((spec_.schedule ? state_.on_schedule : spec_.stateful) && in_.other_live != 0)
      return handle(on::StartFailed{
          fmt::format("generation {} still runs and uses the data directory", in_.other_live)});
    state_.awaits_port = state_.awaits_data = false;
    if (spec_.schedule && !state_.on_schedule) return scheduleJob();
    if (!spec_.pre_start) return startProgram();
    enter(Phase::kPreStart, hookTimeout());
    emit(act::Spawn{Purpose::kPreStart});
  }

  void startProgram() {
    attempt_ = {};
    enter(Phase::kStarting, spec_.start_timeout);
    emit(spec_.schedule ? act::Spawn{Purpose::kJob, job_.arguments}
                        : act::Spawn{Purpose::kProgram});
  }

  void handle(const on::Spawned& spawned) {
    if (!is(Phase::kPreStart, Phase::kStarting) || process_) return;
    process_ = spawned.process;
    const bool is_hook = process_->pre_start = is(Phase::kPreStart);
    const std::vector<std::string>& missing = process_->not_limited;
    if (std::exchange(state_.not_limited, missing) != missing && !missing.empty())
      journal(EventKind::kStart, fmt::format("not limited: {}", fmt::join(missing, "; ")));
    journal(EventKind::kStart,
            !is_hook && spec_.argv.empty()
                ? "started the image's command"
                : fmt::format("started {}{}", is_hook ? "pre_start: " : "",
                              fmt::join(is_hook ? spec_.pre_start->argv : spec_.argv, " ")));
    watchProcess(Millis(0));
  }

  void watchProcess(Millis age) {
    if (process_->pre_start) return enter(Phase::kPreStart, hookTimeout() - age);
    if (spec_.schedule) return watchRun(age);
    if (process_->ready) {
      enter(Phase::kReady, state_.retries_slowly ? std::optional(Backoff::kStable) : std::nullopt);
      return emit(act::Check{HealthChecks::kLivenessAndMemory});
    }
    const Millis timeout = spec_.start_timeout;
    const Millis left = std::min(std::max(timeout - age, kLeastWaitAfterAdoption), timeout);
    enter(Phase::kStarting, attempt_.may_have_notified ? left : timeout);
    emit(act::Check{HealthChecks::kReadiness});
  }

  // ---- Health ----

  void handle(const on::Healthy& healthy) {
    if (is(Phase::kUnhealthy)) {
      enter(Phase::kReady);
      journal(EventKind::kHealthy, "healthy again: " + healthy.answer);
    }
    if (!is(Phase::kStarting) || !process_) return;
    attempt_.ready_at = in_.now;
    attempt_.probe_answer = healthy.answer;
    attempt_.warning = healthy.warning;
    record_.was_ready = process_->ready = true;
    if (!attempt_.is_extended) process_->start_took = uptime();
    watchProcess(uptime());
    journal(EventKind::kReady,
            fmt::format("ready after {}{}{}", humanDuration(uptime()),
                        healthy.warning.empty() ? "" : "; it ", healthy.warning));
    emit(act::Promote{});
    answerStarts();
  }

  void onStartTimeout() {
    if (!attempt_.may_have_notified) return emit(act::Diagnose{});
    journal(EventKind::kAdopt,
            "taken for ready: it lives, and may have said READY=1 while no shim heard it");
    handle(on::Healthy{});
  }

  void handle(const on::NotReady& seen) {
    if (!is(Phase::kStarting)) return;
    attempt_.probe_answer = seen.answer;
    attempt_.taken_ports = seen.taken_ports;
    const std::string problem =
        fmt::format("not ready within {}{}{}", formatDuration(spec_.start_timeout),
                    seen.answer.empty() ? "" : "; its probe last saw: ", seen.answer);
    // A replica set has the key for its new members, which copy the data.
    const bool may_recover = spec_.may_start_late || !spec_.primary_probe.empty();
    if (!seen.taken_ports.empty()) return timeOut(problem);
    if (spec_.ready.awaits_listener) return keepStarting(problem);
    if (!record_.was_ready) return timeOut(problem);
    if (!may_recover) {
      if (!state_.start_request) state_.turn = {StartTurn::Stage::kNeeded, in_.now};
      return timeOut(problem);
    }
    // A recovery that is killed starts over, and would never finish.
    keepStarting(problem + "; it may be recovering its data, so it keeps running");
  }

  void keepStarting(const std::string& problem) {
    attempt_.problem = problem;
    if (!std::exchange(attempt_.is_late, true)) journal(EventKind::kUnhealthy, attempt_.problem);
    enter(Phase::kStarting, spec_.start_timeout);  // to answer later requests
    answerStarts();
  }

  void handle(const on::Unhealthy& seen) {
    if (!is(Phase::kReady) || spec_.schedule) return;
    attempt_.probe_answer = seen.answer;
    journal(EventKind::kUnhealthy, seen.answer);
    if (spec_.restart.when == RestartWhen::kNever) return enter(Phase::kUnhealthy);
    countReadyTime();
    attempt_.is_hung = spec_.leavesCores() && !repeatsHang();
    attempt_.awaits_stacks = in_.signals.prints_stacks;
    stopForFault(protocol::kStoppedForLiveness + seen.answer, protocol::StopCause::kLiveness);
    attempt_.problem = "unhealthy: " + seen.answer;
  }

  void handle(const on::MemoryExceeded& seen) {
    if (!is(Phase::kReady, Phase::kUnhealthy)) return;
    const std::string problem =
        fmt::format("{} {} and is now {}", protocol::kStoppedForMemory,
                    humanSize(spec_.restart.memory_above.value_or(0)), humanSize(seen.bytes));
    journal(EventKind::kUnhealthy, problem);
    countReadyTime();
    stopForFault(problem, protocol::StopCause::kMemory);
  }

  void handle(const on::ReleaseAltered& altered) {
    attempt_.problem = altered.problem;
    if (!isIdle() && state_.stop_reason == StopReason::kNone) stopForFault(altered.problem);
  }

  void handle(const on::StatusText& status) {
    if (process_) process_->status_text = redacted(status.text).substr(0, kLongestStatusText);
    next_.needs_disk = false;
  }

  void handle(const on::ExtendTimeout& extend) {
    constexpr Millis kLongestOfConfined = std::chrono::hours(1);  // so that its host can be drained
    const auto left =
        kLongestOfConfined - std::chrono::duration_cast<Millis>(in_.wall - state_.since);
    const SteadyTime end = in_.now + (spec_.confined ? std::min(extend.by, left) : extend.by);
    attempt_.is_extended = true;
    if (is(Phase::kStopping) && attempt_.saving)
      attempt_.saving->extend(end);
    else if (is(Phase::kStarting, Phase::kStopping) && state_.deadline)
      state_.deadline = std::max<SteadyTime>(*state_.deadline, end);
  }

  void handle(const on::MainNamed& named) {
    if (process_ && process_->pid != named.pid && !state_.isEnding())
      emit(act::FollowMain{named.pid});
  }

  void handle(const on::MainChanged& main) {
    if (!process_) return;
    const int former = std::exchange(process_->pid, main.pid);
    process_->start_ticks = main.start_ticks;
    journal(EventKind::kStart, fmt::format("process {} named this process as MAINPID", former));
    emit(act::Remember{});
  }

  // ---- Stops ----

  void timeOut(const std::string& problem) {
    journal(EventKind::kStop, problem);
    stopForFault(problem);
  }

  void stopForFault(const std::string& problem,
                    protocol::StopCause cause = protocol::StopCause::kOther) {
    attempt_.stop_cause = cause;
    attempt_.problem = attempt_.stopped_for = problem;
    stopFor(StopReason::kFault);
  }

  void setStopReason(StopReason reason) {
    state_.stop_reason = reason;
    if (process_ && reason == StopReason::kRestart) process_->restarting = true;
    if (process_ && reason == StopReason::kFault) process_->given_up = true;
  }

  void stopFor(StopReason reason) {
    setStopReason(reason);
    if (is(Phase::kDumping) && !attempt_.stop_limit) {
      attempt_.stop_limit = in_.now + spec_.stop_grace;
      state_.deadline = attempt_.stop_limit;
    }
    if (state_.isEnding()) return;
    if (!process_) {
      emit(act::Close{.starts_again = true});
      return afterEnd();
    }
    emit(act::Check{HealthChecks::kNone});
    attempt_.awaits_stacks ? requestStacks() : signalStop();
  }

  void requestStacks() {
    journal(EventKind::kStop, "sent SIGQUIT, so that the JVM prints its stacks to the log");
    enter(Phase::kStopping, kStacksWithin);
    emit(act::RequestStacks{});
    emit(act::Signal{SIGCONT});
  }

  void signalStop() {
    attempt_.skipped_grace =
        attempt_.is_hung && !in_.signals.handles_stop_signal && !isStopRequested();
    if (attempt_.skipped_grace) return abortMain();
    if (in_.signals.may_save && spec_.saving_grace > spec_.stop_grace && !process_->pre_start &&
        attempt_.stop_cause != protocol::StopCause::kLiveness)
      attempt_.saving.emplace(spec_, in_.now);
    enter(Phase::kStopping, attempt_.saving ? SavingWait::kPoll : spec_.stop_grace);
    emit(act::Signal{.number = spec_.stop_signal, .main_only = stopsMainFirst()});
    emit(act::Signal{SIGCONT});  // a suspended process would not see the signal
  }

  bool keepsSaving() {
    if (!attempt_.saving) return false;
    attempt_.saving->observe(in_.signals, in_.now);
    const SteadyTime end = attempt_.saving->end();
    if (in_.now >= end) return false;
    state_.deadline = std::min<SteadyTime>(end, in_.now + SavingWait::kPoll);
    return true;
  }

  void onGraceOver() {
    if (attempt_.is_hung && !attempt_.main_ended && !isStopRequested()) return abortMain();
    attempt_.main_killed = !attempt_.main_ended;
    const char* what = attempt_.main_killed
                           ? "still running"
                           : "it has exited, but its child processes were still running";
    const std::optional<SavingWait>& saving = attempt_.saving;
    killUnsaved(saving && saving->killLosesData(in_.now),
                fmt::format("{} {}: killed", what,
                            saving ? saving->describeEnd(in_.now)
                                   : "after " + formatDuration(spec_.stop_grace)));
  }

  void killUnsaved(bool loses_data, const std::string& text) {
    attempt_.cut_save = loses_data;
    if (state_.start_request) state_.start_request->cut_save = loses_data;
    journal(EventKind::kStop, text);
    killAll();
  }

  void killAll() {
    enter(Phase::kClearing, kClearWithin);
    attempt_.main_ended ? emit(act::Clear{SIGKILL}) : emit(act::Signal{SIGKILL});
  }

  // ---- Cores ----

  // A series of hangs leaves one core, so that it does not displace the cores of crashes.
  bool repeatsHang() const {
    return state_.last_exit && state_.last_exit->stopCause() == protocol::StopCause::kLiveness &&
           in_.now - attempt_.ready_at < protocol::CrashSeries::kStableAfter;
  }

  void abortMain() {
    journal(EventKind::kStop, "sent SIGABRT, so that the hang leaves a core");
    enter(Phase::kDumping, kAbortWithin);
    emit(act::Signal{.number = SIGABRT, .main_only = true});
    emit(act::Signal{SIGCONT});
  }

  // The process has crashed, and only seems to hang because the kernel writes its core.
  void awaitCrash() {
    if (is(Phase::kReady, Phase::kUnhealthy)) countReadyTime();
    emit(act::Check{HealthChecks::kNone});
    enter(Phase::kDumping);
    postponeKill();
  }

  // SIGKILL would truncate a core. A requested stop keeps its deadline all the same.
  bool postponeKill() {
    if (!(in_.signals.main_dumps_core || in_.signals.any_dumps_core) || isStopRequested())
      return false;
    if (!attempt_.dump_limit) {
      attempt_.dump_limit = in_.now + kDumpWithin;
      journal(EventKind::kStop, "waits for the kernel to write a core");
    }
    if (in_.now >= *attempt_.dump_limit) return false;
    state_.deadline = in_.now + kDumpPoll;
    return true;
  }

  void onDumpOver() {
    attempt_.main_killed = true;
    if (in_.signals.main_dumps_core)
      journal(EventKind::kStop, "killed while the kernel was still writing its core");
    else if (!attempt_.dump_limit)
      journal(EventKind::kStop, "still running after SIGABRT: killed");
    killAll();
  }

  // ---- Exits ----

  // During a stop, the other processes get the rest of the grace period: a shell ends long before
  // the server behind it. After a crash they are killed, because they would hold the ports.
  void handle(const on::MainEnded& ended) {
    if (!process_ || std::exchange(attempt_.main_ended, true)) return;
    if (is(Phase::kStopping) && std::exchange(attempt_.awaits_stacks, false)) {
      enter(Phase::kStopping, spec_.stop_grace);
      return emit(act::Clear{spec_.stop_signal});
    }
    if (is(Phase::kStopping))
      return emit(act::Clear{.signal = spec_.stop_signal, .group_has_it = !stopsMainFirst()});
    if (is(Phase::kDumping) && attempt_.skipped_grace) {
      enter(Phase::kStopping, spec_.stop_grace);
      if (attempt_.stop_limit) state_.deadline = attempt_.stop_limit;
      return emit(act::Clear{spec_.stop_signal});
    }
    if (is(Phase::kStarting)) attempt_.probe_answer = ended.probe_answer;
    if (is(Phase::kReady, Phase::kUnhealthy)) countReadyTime();
    emit(act::Check{HealthChecks::kNone});
    killAll();
  }

  void handle(const on::Exited& exited) {
    if (!process_ || !attempt_.main_ended) return;
    const ProcessExit& exit = exited.exit;
    const ExitReport report = completeReport(exit);
    const bool by_itself = state_.stop_reason == StopReason::kNone;
    const bool clean = by_itself && report.exit_status == 0;
    const bool is_hook = process_->pre_start;
    std::string end = (is_hook ? "pre_start: " : "") + describeExit(report);
    if (report.out_of_memory && spec_.limit_memory)
      end += fmt::format(" (limit {})", humanSize(*spec_.limit_memory));
    const char* advice = clean && exit.left_processes
                             ? "; the background processes that it left were killed: the program "
                               "must stay in the foreground"
                             : "";
    if (!exit.journaled) journalExit(end + advice, report, by_itself);
    forgetProcess(exit);
    if (is_hook && clean) return startProgram();
    setLastExit(report);
    attempt_.exited = true;
    if (by_itself || attempt_.problem.empty())
      attempt_.problem = fmt::format("{} after {}{}", end, humanDuration(report.uptime), advice);
    afterEnd();
  }

  void handle(const on::StartFailed& failed) {
    if (isIdle() || process_) return;
    attempt_.problem = failed.problem;
    attempt_.taken_ports = failed.taken_ports;
    const bool awaited_data = std::exchange(state_.awaits_data, failed.lacks_data);
    if (!failed.lacks_data || !record_.was_ready || state_.on_schedule)
      return applyRestartPolicy({.clean = false, .journaled = failed.journaled});
    if (!awaited_data) journal(EventKind::kBackoff, "waits for its data: " + failed.problem);
    backOff(kDataPoll);
  }

  void afterEnd() {
    const StopReason reason = std::exchange(state_.stop_reason, StopReason::kNone);
    if (reason == StopReason::kNone || reason == StopReason::kFault)
      return applyRestartPolicy(
          {.clean = reason == StopReason::kNone && state_.last_exit->exit_status == 0,
           .journaled = true});
    const bool starts_again = reason == StopReason::kRestart;
    // A run that the host's shutdown cuts short has failed: nobody asked to stop it.
    abandonRun(record_.up && !starts_again, kRunStopped,
               record_.up ? RunOutcome::kFailed : RunOutcome::kStopped);
    emit(act::AnswerStops{.killed = attempt_.main_killed, .cut_save = attempt_.cut_save});
    emit(act::Close{starts_again});
    if (starts_again) return startAfresh();
    enter(Phase::kStopped);
    forgetBackoff();
    attempt_.problem = "stopped by another order before it was ready";
    answerStarts();
  }

  struct Ending {
    bool clean;
    bool journaled;  // StartAttempt::problem is in the journal
  };

  void applyRestartPolicy(Ending ending) {
    const protocol::RestartPolicy& policy = spec_.restart;
    if (state_.on_schedule) return afterRun(ending.clean);
    if (!record_.was_ready || spec_.schedule) return failWith(attempt_.problem);
    if (ending.clean && policy.when != RestartWhen::kAlways) {
      record_.up = false;
      return rest(Phase::kStopped);
    }
    if (policy.when == RestartWhen::kNever) return failWith(attempt_.problem);
    if (!attempt_.exited && !attempt_.taken_ports.empty()) {  // counts towards no limit
      if (!std::exchange(state_.awaits_port, true))
        journal(EventKind::kBackoff, attempt_.problem + "; tried again until it is free");
      return backOff(state_.backoff.pause());
    }
    if (failedToSetUp(ending)) {  // the program is not to blame, so this counts towards no limit
      const Millis pause = state_.backoff.pause();
      journal(EventKind::kBackoff,
              fmt::format("{}its container could not be set up; retry in {}",
                          ending.journaled ? "" : attempt_.problem + "; ", humanDuration(pause)));
      return backOff(pause);
    }
    std::optional<Millis> delay = state_.backoff.next(in_.now);
    if (!delay && !retriesWithoutEnd(ending))
      return failWith(crashLoopText(), AlertKind::kCrashLoop);
    if (!delay || state_.retries_slowly) delay = retrySlowly();
    ++record_.restarts;
    if (attempt_.exited && state_.last_exit->uptime >= protocol::CrashSeries::kStableAfter)
      record_.crashes = 0;
    if (!ending.clean && !hasEndedByOperator() && record_.crashes++ == 0)
      record_.crashing_since = in_.wall;
    if (*delay > Millis(0))
      journal(EventKind::kBackoff,
              fmt::format("{}restart in {}", ending.journaled ? "" : attempt_.problem + "; ",
                          humanDuration(*delay)));
    backOff(*delay);
    if (*delay == Millis(0)) retry();  // in this turn of the loop
  }

  // A shell or a JVM reports the signal in its exit status.
  bool hasEndedByOperator() const {
    const int sent = attempt_.operator_signal;
    return sent != 0 && attempt_.exited &&
           (state_.last_exit->signal == sent || state_.last_exit->exit_status == 128 + sent);
  }

  // A start that is refused with a journal entry, as for an altered release, needs an operator.
  bool isRefused(Ending ending) const { return !attempt_.exited && ending.journaled; }

  // What it lacks, such as a database or, after a boot, its address, may arrive at any time.
  bool retriesWithoutEnd(Ending ending) const {
    return record_.booting || (spec_.restart.retries_slowly && !isRefused(ending));
  }

  bool failedToSetUp(Ending ending) const {
    if (!spec_.container) return false;
    if (!attempt_.exited) return !isRefused(ending);
    return state_.last_exit->exit_status == kContainerFailed && attempt_.ready_at == SteadyTime();
  }

  std::string crashLoopText() const {
    return fmt::format("crash loop: more than {} restarts in {}; last: {}",
                       spec_.restart.limit_count, formatDuration(spec_.restart.limit_window),
                       attempt_.problem);
  }

  Millis retrySlowly() {
    if (!std::exchange(state_.retries_slowly, true))
      journal(EventKind::kBackoff, crashLoopText() + "; it has worked before, so it is retried",
              state_.last_exit)
          .alert = AlertKind::kCrashLoop;
    return std::max(spec_.restart.backoff_max, kLeastSlowRetry);
  }

  void backOff(Millis delay) {
    record_.backoff = state_.backoff.memory();
    enter(Phase::kBackoff, delay);
    answerStarts();
  }

  void failWith(const std::string& why, std::optional<AlertKind> alert = std::nullopt) {
    rest(Phase::kFailed);
    record_.up = false;
    record_.failure = redacted(why);
    protocol::Event& event = journal(EventKind::kFailed, why);
    if (!alert) return;
    event.alert = alert;
    event.exit = state_.last_exit;
  }

  // ---- Jobs: a run passes through the same phases as a service's process ----

  void scheduleJob() {
    if (!job_.retry_at) abandonRun(false, kRunInterrupted);
    job_.handled_until = std::max(job_.handled_until, in_.wall);
    record_.was_ready = true;
    emit(act::Promote{});
    awaitNextRun();
    const auto due = nextJobRun(*spec_.schedule, job_.handled_until);
    journal(EventKind::kReady,
            "scheduled; the next run is at " + (due ? formatTime(*due) : "no time"));
    answerStarts();
  }

  void awaitNextRun() {
    state_.on_schedule = true;
    enter(Phase::kScheduled, Millis(0));
  }

  void followSchedule() {
    if (awaitsRetry()) return followRetry();
    if (record_.finishes_run) return endRun();
    const JobPlan plan = planJob(*spec_.schedule, job_.handled_until, in_.wall);
    if (plan.missed) skipRuns(*plan.missed, "the shim was not running, or the clock jumped");
    job_.handled_until = plan.handled_until;
    if (!plan.due) return;
    if (*plan.due > in_.wall)
      return enter(Phase::kScheduled, std::min(*plan.due - in_.wall, kWallClockPoll));
    if (in_.on_standby) return enter(Phase::kScheduled, kStandbyPoll);
    job_.handled_until = in_.wall;
    if (job_.retry_at) abandonRun(true, job_.last_failure);  // that of a replaced generation
    if (in_.other_live == 0) return handle(on::RunJob{in_.wall});
    skipRuns(*plan.due, kRunOverlaps);
    awaitNextRun();
  }

  bool awaitsRetry() const { return job_.retry_at && job_.retrying_generation == spec_.generation; }

  // A generation that finishes its run is on standby, and still makes its attempts.
  void followRetry() {
    if (!mayRetryAt(*spec_.schedule, job_, in_.wall)) {
      abandonRun(true, job_.last_failure);
      return endRun();
    }
    if (*job_.retry_at > in_.wall)
      return enter(Phase::kScheduled, std::min(*job_.retry_at - in_.wall, kWallClockPoll));
    if (in_.on_standby && !record_.finishes_run) return enter(Phase::kScheduled, kStandbyPoll);
    job_.retry_at.reset();
    emit(act::Remember{});
    prepare(StartCause::kJobRun);
  }

  void handle(const on::RunJob& run) {
    if (!is(Phase::kScheduled)) return;
    job_.running_since = run.at;
    job_.arguments = run.arguments;
    emit(act::Remember{});  // or the next supervisor could repeat this run
    prepare(StartCause::kJobRun);
  }

  void handle(const on::EndRun& end) {
    if (state_.on_schedule && !isIdle() && !state_.isEnding()) timeOut(end.problem);
  }

  void watchRun(Millis age) {
    process_->ready = true;
    const std::optional<Millis> timeout = spec_.schedule->timeout;
    if (job_.failed_attempts > 0) age = in_.wall - job_.running_since.value_or(in_.wall);
    enter(Phase::kReady, timeout ? std::optional(*timeout - age) : std::nullopt);
    emit(act::Check{HealthChecks::kMemory});
  }

  void afterRun(bool succeeded) {
    if (const auto at = succeeded ? std::nullopt : nextAttempt(spec_, job_, in_.wall))
      return awaitRetry(*at);
    if (finishRun(job_, succeeded ? RunOutcome::kSucceeded : RunOutcome::kFailed,
                  redacted(attempt_.problem), in_.wall) &&
        !succeeded)
      journalFailedRun(attempt_.problem);
    endRun();
  }

  void awaitRetry(WallTime at) {
    job_.retry_at = at;
    job_.retrying_generation = spec_.generation;
    job_.last_failure = redacted(attempt_.problem);
    journal(EventKind::kStop,
            fmt::format("attempt {} of the run failed: {}; the next is at {}",
                        ++job_.failed_attempts, attempt_.problem, formatTime(at)));
    awaitNextRun();
  }

  void endRun() {
    if (const auto due = nextJobRun(*spec_.schedule, job_.handled_until); due && *due <= in_.wall) {
      skipRuns(*due, kRunOverlaps);
      job_.handled_until = in_.wall;
    }
    if (!std::exchange(record_.finishes_run, false)) return awaitNextRun();
    state_.on_schedule = false;
    rest(Phase::kStopped);
  }

  // `result` is a copy, because it may be a part of the record that this replaces.
  // NOLINTNEXTLINE(performance-unnecessary-value-param)
  void abandonRun(bool alerts, std::string result, RunOutcome outcome = RunOutcome::kFailed) {
    if (!spec_.schedule || in_.other_live != 0) return;  // the run is another generation's
    if (finishRun(job_, outcome, result, in_.wall) && alerts) journalFailedRun(result);
  }

  void journalFailedRun(const std::string& result) {
    journal(EventKind::kFailed, "the run failed: " + result,
            attempt_.exited ? state_.last_exit : std::nullopt);
  }

  void skipRuns(WallTime first, std::string_view why) {
    job_.missed_run = job_.missed_run.value_or(first);
    journal(EventKind::kStop,
            fmt::format("skipped the runs due since {}: {}", formatTime(first), why));
  }

  // ---- What an earlier supervisor left; see recovery.h ----

  // Returns the reason of the stop that was in progress.
  StopReason takeOver(const ProcessRecord& process) {
    process_ = process;
    attempt_ = {};
    attempt_.ready_at = in_.now - uptime();
    state_.not_limited = process.not_limited;
    job_.retry_at.reset();  // the state file may be older than the attempt
    state_.on_schedule =
        spec_.schedule && (record_.up || record_.finishes_run) && !process.restarting;
    if (spec_.schedule && !job_.running_since) {  // the state file is older than the run
      job_.running_since = process.started;
      job_.handled_until = std::max(job_.handled_until, process.started);
    }
    if (!record_.up && !record_.finishes_run) return StopReason::kRequest;
    if (process.restarting) return StopReason::kRestart;
    return process.given_up ? StopReason::kFault : StopReason::kNone;
  }

  void handle(const on::Adopted& adopted) {
    if (!state_.atRest()) return;
    const StopReason reason = takeOver(adopted.process);
    journal(EventKind::kAdopt, "taken over by a new shim");
    attempt_.may_have_notified = spec_.ready.kind == protocol::ProbeKind::kNotify;
    watchProcess(adopted.age);
    state_.since = record_.since = process_->started;
    if (reason == StopReason::kRestart) return handle(on::Restart{});
    if (reason != StopReason::kNone) stopFor(reason);
  }

  void handle(const on::MissedExit& missed) {
    if (!state_.atRest()) return;
    if (missed.exit.hasStatus()) {
      state_.stop_reason = takeOver(missed.process);
      if (process_->ready) countReadyTime();
      attempt_.main_ended = true;
      return handle(on::Exited{missed.exit});
    }
    process_ = missed.process;
    const ExitReport report = completeReport(missed.exit);
    const std::optional<ExitReport>& last = state_.last_exit;
    if (!last || last->pid != report.pid || last->start_ticks != report.start_ticks)
      setLastExit(report);
    if (!missed.exit.journaled)
      emit(act::Journal{lostExitEvent(GenerationId::of(spec_), spec_.version, report,
                                      record_.up && !process_->restarting)});
    if (record_.up && !spec_.schedule) ++record_.restarts;
    forgetProcess(missed.exit);
    emit(act::Close{.starts_again = true});
  }

  void handle(const on::EarlierExit& earlier) {
    if (!state_.atRest() || !process_) return;
    const ExitReport report = completeReport(earlier.exit);
    if (!earlier.exit.journaled)
      journalExit(describeExit(report), report, !process_->restarting && !process_->pre_start);
    if (!process_->pre_start && !spec_.schedule) ++record_.restarts;
    process_.reset();
  }

  void handle(const on::Unrecorded& found) {
    if (!state_.atRest()) return;
    process_ = found.process;
    if (!found.journaled) journal(EventKind::kStart, "started, just before the shim was killed");
    emit(act::Remember{});  // before the slot is freed, or its predecessor would count again
  }

  void handle(const on::Resume& resume) {
    if (!state_.atRest()) return;
    record_.up = true;
    record_.waits = record_.finishes_run = false;
    if (spec_.schedule && record_.was_ready) {
      // A lost process has had its alert.
      if (!awaitsRetry()) abandonRun(!resume.lost_process, kRunInterrupted);
      return resume.schedule_problem.empty() ? awaitNextRun() : failWith(resume.schedule_problem);
    }
    if (resume.lost_process && spec_.restart.when == RestartWhen::kNever)
      return failWith("ended while no shim ran; its status is not known");
    if (!record_.booted_at || spec_.needs.empty() || spec_.schedule)
      return prepare(StartCause::kRequestOrBoot);
    process_.reset();
    enter(Phase::kPreparing);
    state_.awaits_dependencies = true;
  }

  // ---- Bookkeeping ----

  bool is(auto... phases) const { return ((state_.phase == phases) || ...); }
  bool isIdle() const { return state_.atRest() || is(Phase::kBackoff, Phase::kScheduled); }
  bool isStopRequested() const {
    return state_.stop_reason == StopReason::kRequest || state_.stop_reason == StopReason::kRestart;
  }
  bool stopsMainFirst() const { return spec_.stop_main_only && !process_->pre_start; }
  Millis hookTimeout() const {
    return spec_.pre_start ? spec_.pre_start->timeout : spec_.start_timeout;
  }
  Millis uptime() const { return std::max(Millis(0), in_.wall - process_->started); }
  std::string redacted(std::string_view text) const { return redact(text, in_.secrets); }
  void emit(LifecycleAction action) { next_.actions.push_back(std::move(action)); }

  void enter(Phase phase, std::optional<Millis> time_limit = std::nullopt) {
    if (std::exchange(state_.phase, phase) != phase) state_.since = record_.since = in_.wall;
    state_.awaits_dependencies = false;
    state_.deadline.reset();
    if (time_limit) state_.deadline = in_.now + std::max(Millis(0), *time_limit);
    record_.failure.clear();
  }

  void rest(Phase phase) {
    enter(phase);
    emit(act::Close{.starts_again = false});
    answerStarts();
  }

  void answerStarts() {
    if (!state_.start_request) return;
    emit(act::AnswerStarts{startReplyOf(state_, record_, in_.secrets, in_.now)});
    state_.start_request.reset();
  }

  void countReadyTime() {
    const auto time = std::chrono::duration_cast<Millis>(in_.now - attempt_.ready_at);
    // The crashes of the boot, or of a crash loop, no longer count.
    if (time >= Backoff::kStable &&
        (std::exchange(record_.booting, false) || state_.retries_slowly))
      forgetBackoff();
    state_.backoff.wasReadyFor(time);
  }

  void forgetBackoff() {
    state_.backoff.reset();
    state_.retries_slowly = false;
    record_.backoff = {};
  }

  // An adopted process leaves no zombie, so only the journal could show its exit to a successor.
  void forgetProcess(const ProcessExit& exit) {
    if (exit.adopted) emit(act::FlushJournal{});
    emit(act::Reap{});
    process_.reset();
  }

  ExitReport completeReport(const ProcessExit& exit) const {
    ExitReport report = exit.report;
    report.pid = process_->pid;
    report.start_ticks = process_->start_ticks;
    report.release_digest = spec_.release_digest;
    report.at = in_.wall;
    report.uptime = uptime();
    report.restarts = record_.restarts;
    report.out_of_memory &= state_.stop_reason == StopReason::kNone;
    report.stopped_for = redacted(attempt_.stopped_for);
    if (!report.stopped_for.empty()) report.stop_cause = attempt_.stop_cause;
    for (std::string& line : report.last_lines) line = redacted(line);
    return report;
  }

  void setLastExit(const ExitReport& report) {
    state_.last_exit = report;
    record_.last_exit.text = protocol::encodeReply(report);
  }

  void handle(const on::Note& note) { journal(note.kind, note.text); }

  void journalExit(const std::string& text, const ExitReport& report, bool by_itself) {
    const bool may_end =
        process_->pre_start || (record_.was_ready && spec_.restart.when != RestartWhen::kAlways);
    protocol::Event& event = journal(EventKind::kExit, text, report);
    if (!by_itself || event.job || (may_end && report.exit_status == 0)) return;
    event.reason = protocol::kCrashReason;
    // The alert of the crash loop stands for its further crashes.
    if (!state_.retries_slowly) event.alert = AlertKind::kCrash;
  }

  // The reference is valid until the next action.
  protocol::Event& journal(EventKind kind, std::string_view text,
                           std::optional<ExitReport> exit = std::nullopt) {
    protocol::Event event = eventAbout(GenerationId::of(spec_), kind, redacted(text));
    event.version = spec_.version;
    event.pid = process_ ? process_->pid : (exit ? exit->pid : 0);
    event.exit = std::move(exit);
    event.job = spec_.schedule.has_value();
    // A run can fail without an exit, so a job's alert comes with the verdict.
    if (event.job && kind == EventKind::kFailed) event.alert = AlertKind::kCrash;
    if (kind == EventKind::kUnhealthy) event.alert = AlertKind::kUnhealthy;
    if (kind == EventKind::kRefused) event.alert = AlertKind::kRefused;
    emit(act::Journal{std::move(event)});
    return std::get<act::Journal>(next_.actions.back()).event;
  }

  Transition& next_;
  const Situation& in_;
  // Short names for their parts.
  const protocol::GenerationSpec& spec_ = in_.spec;
  Lifecycle& state_ = next_.state;
  StartAttempt& attempt_ = state_.attempt;
  GenerationRecord& record_ = next_.record;
  std::optional<ProcessRecord>& process_ = record_.process;
  JobRecord& job_ = next_.job;
};

}  // namespace

Lifecycle::Lifecycle(const protocol::RestartPolicy& policy, const GenerationRecord& record,
                     WallTime now, unsigned seed)
    : phase(record.failure.empty() ? Phase::kStopped : Phase::kFailed),
      since(record.since == WallTime{} ? now : record.since),
      backoff(policy, seed) {
  backoff.resume(record.backoff);
  if (record.last_exit.isNull()) return;
  if (auto report = protocol::decodeReply<ExitReport>(record.last_exit.text)) last_exit = *report;
}

bool mayEndProcess(const LifecycleEvent& event) {
  return std::holds_alternative<on::Deadline>(event) ||
         std::holds_alternative<on::Unhealthy>(event) ||
         std::holds_alternative<on::NotReady>(event) ||
         std::holds_alternative<on::MemoryExceeded>(event);
}

bool maySignalStop(const LifecycleEvent& event) {
  return mayEndProcess(event) || std::holds_alternative<on::Stop>(event) ||
         std::holds_alternative<on::Restart>(event) || std::holds_alternative<on::Adopted>(event) ||
         std::holds_alternative<on::ReleaseAltered>(event);
}

Transition step(Lifecycle state, const LifecycleEvent& event, const Situation& situation) {
  Transition next{std::move(state), situation.record, situation.job};
  LifecycleStep(next, situation).apply(event);
  return next;
}

}  // namespace cctl::shim

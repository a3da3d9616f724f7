#include "shim/decide/lifecycle.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <csignal>
#include <deque>
#include <set>

#include "shim/decide/host_shutdown.h"
#include "shim/decide/recovery.h"
#include "shim/decide/start_turns.h"
#include "shim/decide/status.h"
#include "shim/os/oom_kill.h"

namespace cctl::shim {
namespace {

// A lifecycle, and what a Generation keeps around it.
struct Stepper {
  explicit Stepper(const protocol::GenerationSpec& of)
      : spec(&of), last{Lifecycle(of.restart, {}, clock.wall(), 1), {}, {}} {}

  void send(const LifecycleEvent& event) {
    if (std::holds_alternative<on::Deadline>(event) && last.state.deadline)
      clock.advance(std::chrono::ceil<Millis>(*last.state.deadline - clock.steady()));
    Situation situation{*spec, spec->secrets, last.record, last.job, clock.steady(), clock.wall()};
    situation.signals = signals;
    situation.has_free_turn = has_free_turn;
    last = step(last.state, event, situation);
  }
  void sendAll(std::initializer_list<LifecycleEvent> events) {
    for (const LifecycleEvent& event : events) send(event);
  }
  template <typename Action>
  int count() const {
    return static_cast<int>(std::ranges::count_if(
        last.actions, [](const auto& one) { return std::holds_alternative<Action>(one); }));
  }
  protocol::InstanceStatus status() const {
    return statusOf(last.state,
                    {*spec, spec->secrets, last.record, last.job, clock.steady(), clock.wall()});
  }
  int alerts(protocol::AlertKind kind) const {
    return static_cast<int>(std::ranges::count_if(last.actions, [&](const auto& one) {
      return std::holds_alternative<act::Journal>(one) &&
             std::get<act::Journal>(one).event.alert == kind;
    }));
  }
  Phase phase() const { return last.state.phase; }

  const protocol::GenerationSpec* spec;
  ManualClock clock;
  Transition last;
  SignalState signals{};
  bool has_free_turn = true;
  bool start_waits = false;
  bool stop_waits = false;
};

const ProcessRecord kSomeProcess{100, 7, ManualClock().wall()};

ProcessExit exitWith(std::optional<int> status) {
  ProcessExit exit;
  exit.report.exit_status = status;
  return exit;
}

std::vector<LifecycleEvent> everyLifecycleEvent() {
  return {on::Start{},
          on::Restart{},
          on::Stop{},
          on::Stop{.until_next_shim = true},
          on::Kill{},
          on::Signaled{9},
          on::RunJob{},
          on::Deadline{},
          on::Note{protocol::EventKind::kStart, "note"},
          on::Prepared{},
          on::StartFailed{"broken"},
          on::StartFailed{.problem = "absent", .lacks_data = true},
          on::StartFailed{"taken", {"http"}},
          on::ReleaseAltered{"altered"},
          on::EndRun{"ended"},
          on::Spawned{kSomeProcess},
          on::MainChanged{101, 8},
          on::MainEnded{},
          on::Exited{exitWith(0)},
          on::Exited{exitWith(1)},
          on::Healthy{},
          on::Unhealthy{"500"},
          on::NotReady{"503"},
          on::MemoryExceeded{1},
          on::StatusText{"busy"},
          on::ExtendTimeout{Millis(1)},
          on::MainNamed{101},
          on::Adopted{kSomeProcess, Millis(0)},
          on::MissedExit{kSomeProcess, exitWith(1)},
          on::MissedExit{kSomeProcess, exitWith(std::nullopt)},
          on::EarlierExit{exitWith(1)},
          on::Unrecorded{kSomeProcess, false},
          on::Resume{},
          on::DependenciesSettled{},
          on::Resume{.lost_process = true}};
}

// States with the same key react alike.
auto keyOf(const Stepper& one) {
  const Lifecycle& state = one.last.state;
  const GenerationRecord& record = one.last.record;
  return std::tuple(state.phase, state.stop_reason, state.on_schedule, state.attempt.main_ended,
                    state.attempt.is_hung, record.up, record.was_ready, record.process.has_value(),
                    record.process && record.process->pre_start, one.start_waits, one.stop_waits,
                    state.awaits_dependencies);
}

void sendAndCheck(Stepper& one, const LifecycleEvent& event) {
  const Phase before = one.phase();
  INFO("phase ", static_cast<int>(before), ", event ", event.index());
  one.start_waits |=
      std::holds_alternative<on::Start>(event) || std::holds_alternative<on::Restart>(event);
  one.stop_waits |= std::holds_alternative<on::Stop>(event);
  one.send(event);
  REQUIRE(one.count<act::AnswerStarts>() <= int{one.start_waits});
  REQUIRE(one.count<act::AnswerStops>() <= 1);
  one.start_waits &= one.count<act::AnswerStarts>() == 0;
  one.stop_waits &= one.count<act::AnswerStops>() == 0;

  const Lifecycle& state = one.last.state;
  const bool has_process = one.last.record.process.has_value();
  const bool awaits_process =
      state.isEnding() || state.phase == Phase::kPreStart || state.phase == Phase::kStarting;
  const bool awaits_time = state.phase == Phase::kBackoff || state.phase == Phase::kScheduled;
  // In these cases the next event follows at once.
  if (one.count<act::Diagnose>() > 0) return sendAndCheck(one, on::NotReady{});
  if (one.count<act::Abandon>() > 0) return sendAndCheck(one, on::Exited{});
  if (std::holds_alternative<on::Unrecorded>(event))
    return sendAndCheck(one, on::Adopted{kSomeProcess, Millis(0)});
  if (awaits_process || awaits_time) REQUIRE(state.deadline);
  if (one.start_waits) REQUIRE((awaits_process || state.phase == Phase::kPreparing));
  if (one.stop_waits) REQUIRE(state.isEnding());
  if (state.awaits_dependencies) REQUIRE((state.phase == Phase::kPreparing && !one.start_waits));
  if (state.isEnding()) REQUIRE(has_process);
  if (state.atRest() || awaits_time || one.count<act::Spawn>() > 0) REQUIRE_FALSE(has_process);
}

TEST_CASE("lifecycle: in every phase, each request gets one answer and each wait has a deadline") {
  std::vector<protocol::GenerationSpec> specs(4);
  specs[3].may_start_late = specs[3].restart.retries_slowly = true;
  specs[0].limit_core = 1;
  specs[3].needs = {"db"};
  specs[0].pre_start = protocol::TimedCommand{{"hook"}};
  specs[1].restart.when = protocol::RestartWhen::kNever;
  specs[2].schedule = {.cron = "* * * * * *", .timeout = Millis(5'000)};
  const std::vector<LifecycleEvent> events = everyLifecycleEvent();
  std::set<std::pair<Phase, size_t>> visited;
  for (const protocol::GenerationSpec& spec : specs) {
    std::deque<Stepper> open{Stepper(spec)};
    open.front().last.record.booted_at = Millis(0);
    std::set<decltype(keyOf(open.front()))> known;
    for (; !open.empty(); open.pop_front())
      for (const LifecycleEvent& event : events) {
        Stepper next = open.front();
        visited.emplace(next.phase(), event.index());
        sendAndCheck(next, event);
        if (known.insert(keyOf(next)).second) open.push_back(next);
      }
  }
  CHECK(visited.size() ==
        (static_cast<size_t>(Phase::kFailed) + 1) * std::variant_size_v<LifecycleEvent>);
}

TEST_CASE("lifecycle: an end by an operator's signal is a restart, and no crash") {
  protocol::GenerationSpec spec;
  spec.restart.when = protocol::RestartWhen::kAlways;
  const auto has_crashed = [&](int sent, const ProcessExit& exit) {
    Stepper one(spec);
    one.sendAll({on::Start{}, on::Prepared{}, on::Spawned{kSomeProcess}, on::Healthy{},
                 on::Signaled{sent}, on::MainEnded{}, on::Exited{exit}});
    CHECK(one.status().restarts == 1);
    return one.status().crashes.has_value();
  };
  ProcessExit killed;
  killed.report.signal = 9;
  CHECK_FALSE(has_crashed(9, killed));
  CHECK_FALSE(has_crashed(15, exitWith(143)));
  CHECK(has_crashed(1, killed));
  CHECK(has_crashed(1, exitWith(1)));
}

TEST_CASE("lifecycle: after a start timeout, only a retry of the shim's own waits for a turn") {
  protocol::GenerationSpec spec;
  spec.restart.when = protocol::RestartWhen::kAlways;
  const auto late = [&](const LifecycleEvent& start) {
    Stepper one(spec);
    one.has_free_turn = false;
    one.last.record.was_ready = true;
    one.sendAll({start, on::Prepared{}, on::Spawned{kSomeProcess}, on::Deadline{},
                 on::NotReady{"503"}, on::MainEnded{}, on::Exited{exitWith(1)}, on::Deadline{}});
    return one;
  };
  CHECK(late(on::Start{}).phase() == Phase::kPreparing);

  Stepper first = late(on::Resume{});
  for (int i = 0; i < 100; ++i) first.send(on::Deadline{});
  CHECK(first.phase() == Phase::kBackoff);
  CHECK(first.status().note.starts_with("waits for its turn"));
  CHECK(first.status().restarts == 1);

  Stepper second = late(on::Resume{});
  second.last.state.turn.since += Millis(1);
  CHECK(hasFreeTurn(first.last.state.turn, {&second.last.state}, 1));
  CHECK_FALSE(hasFreeTurn(second.last.state.turn, {&first.last.state}, 1));
  first.has_free_turn = true;
  first.sendAll({on::Deadline{}, on::Prepared{}, on::Spawned{kSomeProcess}});
  CHECK_FALSE(hasFreeTurn(second.last.state.turn, {&first.last.state}, 1));
  CHECK(hasFreeTurn(second.last.state.turn, {&first.last.state}, 2));
  first.send(on::Healthy{});
  CHECK(hasFreeTurn(second.last.state.turn, {&first.last.state}, 1));
  second.send(on::Start{});
  CHECK(second.phase() == Phase::kPreparing);
}

TEST_CASE("lifecycle: a hang leaves a core, and a dump may finish") {
  protocol::GenerationSpec spec;
  spec.limit_core = 1;
  Stepper one(spec);
  one.sendAll({on::Start{}, on::Prepared{}, on::Spawned{kSomeProcess}, on::Healthy{}});
  const auto signalAfter = [&](const LifecycleEvent& event) {
    one.send(event);
    for (const LifecycleAction& action : one.last.actions)
      if (const auto* signal = std::get_if<act::Signal>(&action)) return signal->number;
    return 0;
  };
  const auto timeUntilKill = [&] {
    const SteadyTime began = one.clock.steady();
    for (int polls = 0; polls < 1'000 && signalAfter(on::Deadline{}) != SIGKILL;) ++polls;
    return one.clock.steady() - began;
  };

  SUBCASE("a handler gets the stop signal first") {
    CHECK(signalAfter(on::Unhealthy{"500"}) == SIGTERM);
    CHECK(signalAfter(on::Deadline{}) == SIGABRT);
    CHECK(timeUntilKill() == Millis(5'000));
  }
  SUBCASE("without a handler, only the children get it") {
    one.signals.handles_stop_signal = false;
    CHECK(signalAfter(on::Unhealthy{"500"}) == SIGABRT);
    one.send(on::MainEnded{});
    CHECK(std::get<act::Clear>(one.last.actions.at(0)).signal == SIGTERM);
  }
  SUBCASE("a series of hangs leaves one core") {
    one.signals.handles_stop_signal = false;
    CHECK(signalAfter(on::Unhealthy{"500"}) == SIGABRT);
    one.sendAll({on::MainEnded{}, on::Exited{exitWith(1)}});
    if (one.phase() == Phase::kBackoff) one.send(on::Deadline{});
    one.sendAll({on::Prepared{}, on::Spawned{kSomeProcess}, on::Healthy{}});
    REQUIRE(one.phase() == Phase::kReady);
    CHECK(signalAfter(on::Unhealthy{"500"}) == SIGTERM);
  }
  SUBCASE("no SIGABRT without cores") {
    spec.limit_core = 0;
    one.signals.handles_stop_signal = false;
    CHECK(signalAfter(on::Unhealthy{"500"}) == SIGTERM);
    CHECK(signalAfter(on::Deadline{}) == SIGKILL);
  }
  SUBCASE("a process that dumps its core has crashed") {
    one.signals.main_dumps_core = true;
    CHECK(signalAfter(on::Unhealthy{"500"}) == 0);
    CHECK(one.alerts(protocol::AlertKind::kUnhealthy) == 0);
    SUBCASE("and is recorded so") {
      one.sendAll({on::Deadline{}, on::MainEnded{}, on::Exited{exitWith(1)}});
      CHECK(one.alerts(protocol::AlertKind::kCrash) == 1);
    }
    SUBCASE("and has five minutes") { CHECK(timeUntilKill() == Millis(300'000)); }
    SUBCASE("but a requested stop keeps its deadline") {
      one.send(on::Stop{});
      CHECK(timeUntilKill() == spec.stop_grace);
    }
  }
}

TEST_CASE("lifecycle: a hung JVM prints its stacks before the stop signal") {
  const protocol::GenerationSpec spec;
  Stepper one(spec);
  one.signals.prints_stacks = true;
  one.sendAll({on::Start{}, on::Prepared{}, on::Spawned{kSomeProcess}, on::Healthy{}});
  Stepper too_large = one;
  too_large.send(on::MemoryExceeded{1});
  CHECK(too_large.count<act::RequestStacks>() == 0);
  one.send(on::Unhealthy{"500"});
  CHECK(one.count<act::RequestStacks>() == 1);
  CHECK(std::get<act::Signal>(one.last.actions.back()).number == SIGCONT);
  CHECK(one.count<act::Signal>() == 1);
}

TEST_CASE("lifecycle: a thread dump takes nothing from the grace period") {
  const protocol::GenerationSpec spec;
  Stepper one(spec);
  one.signals.prints_stacks = true;
  one.sendAll({on::Start{}, on::Prepared{}, on::Spawned{kSomeProcess}, on::Healthy{},
               on::Unhealthy{"500"}});
  SUBCASE("the stop signal follows") {
    one.send(on::Deadline{});
    CHECK(std::get<act::Signal>(one.last.actions.at(0)).number == SIGTERM);
  }
  SUBCASE("the start script ends meanwhile") {
    one.send(on::MainEnded{});
    CHECK(std::get<act::Clear>(one.last.actions.at(0)).signal == SIGTERM);
    CHECK_FALSE(std::get<act::Clear>(one.last.actions.at(0)).group_has_it);
  }
  CHECK(one.last.state.deadline == one.clock.steady() + spec.stop_grace);
}

TEST_CASE("lifecycle: what follows the end of a ready process") {
  protocol::GenerationSpec spec;
  spec.restart.when = protocol::RestartWhen::kOnFailure;
  spec.restart.limit_count = 2;
  Stepper one(spec);
  one.sendAll({on::Start{}, on::Prepared{}, on::Spawned{kSomeProcess}, on::Healthy{}});

  SUBCASE("a crash restarts at once and without a write, then after a delay, then not at all") {
    one.sendAll({on::MainEnded{}, on::Exited{exitWith(1)}});
    REQUIRE(one.last.actions.size() == 3);
    CHECK(std::get<act::Journal>(one.last.actions[0]).event.alert == protocol::AlertKind::kCrash);
    CHECK(std::holds_alternative<act::Reap>(one.last.actions[1]));
    CHECK(std::get<act::Prepare>(one.last.actions[2]).cause == StartCause::kCrash);
    one.send(on::StartFailed{"broken"});
    CHECK(one.phase() == Phase::kBackoff);
    one.sendAll({on::Deadline{}, on::StartFailed{"broken"}});
    CHECK(one.last.record.failure == "crash loop: more than 2 restarts in 1m; last: broken");
  }
  SUBCASE("after a boot, a crash loop is retried until the process has been stable") {
    const auto crash_loop = [&] {
      one.sendAll({on::MainEnded{}, on::Exited{exitWith(1)}});
      for (int i = 0; i < 5; ++i) one.sendAll({on::Deadline{}, on::StartFailed{"no address"}});
    };
    one.last.record.booting = true;
    crash_loop();
    REQUIRE(one.phase() == Phase::kBackoff);
    CHECK(*one.last.state.deadline - one.clock.steady() == spec.restart.backoff_max);
    one.sendAll({on::Deadline{}, on::Prepared{}, on::Spawned{kSomeProcess}, on::Healthy{}});
    one.clock.advance(Backoff::kStable);
    crash_loop();
    CHECK(one.phase() == Phase::kFailed);
  }
  SUBCASE("by default, a crash loop alerts once and is retried until the process is stable") {
    spec.restart.retries_slowly = true;
    int alerts = 0;
    for (int i = 0; i < 50; ++i) {
      one.sendAll({on::MainEnded{}, on::Exited{exitWith(1)}});
      alerts += one.alerts(protocol::AlertKind::kCrashLoop);
      CHECK(one.status().keepsFailing() == (i >= 2));
      one.sendAll({on::Deadline{}, on::Prepared{}, on::Spawned{kSomeProcess}, on::Healthy{}});
      REQUIRE(one.phase() == Phase::kReady);
    }
    CHECK(alerts == 1);
    one.send(on::Deadline{});
    CHECK_FALSE(one.status().crash_loop);
    one.sendAll({on::MainEnded{}, on::Exited{exitWith(1)}});
    CHECK(one.phase() == Phase::kPreparing);
  }
  SUBCASE("by default, a slow recovery alerts once and may finish, but not a slow first start") {
    SUBCASE("without the key") { spec.may_start_late = true; }
    SUBCASE("in a group") { spec.primary_probe = "api:/primary"; }
    one.sendAll(
        {on::MainEnded{}, on::Exited{exitWith(1)}, on::Prepared{}, on::Spawned{kSomeProcess}});
    for (const int alerts : {1, 0}) {
      one.sendAll({on::Deadline{}, on::NotReady{"refused"}});
      CHECK(one.alerts(protocol::AlertKind::kUnhealthy) == alerts);
      CHECK(one.status().is_late);
    }
    one.send(on::Healthy{});
    CHECK(one.phase() == Phase::kReady);
    Stepper first(spec);
    first.sendAll(
        {on::Start{}, on::Prepared{}, on::Spawned{kSomeProcess}, on::Deadline{}, on::NotReady{}});
    CHECK(first.phase() == Phase::kStopping);
  }
  SUBCASE("an out-of-memory kill is named") {
    ProcessExit exit = exitWith(137);
    exit.report.out_of_memory = true;
    one.sendAll({on::MainEnded{}, on::Exited{exit}});
    CHECK(std::get<act::Journal>(one.last.actions[0]).event.text ==
          "exit status 137, out of memory");
    CHECK(one.last.state.last_exit->out_of_memory);
  }
  SUBCASE("a clean exit is final") {
    one.sendAll({on::MainEnded{}, on::Exited{exitWith(0)}});
    CHECK(one.phase() == Phase::kStopped);
    CHECK_FALSE(one.last.record.up);
  }
  SUBCASE("a clean exit of an unhealthy process is a failure") {
    one.sendAll({on::Unhealthy{"500"}, on::MainEnded{}, on::Exited{exitWith(0)}});
    CHECK(one.phase() == Phase::kPreparing);
  }
  SUBCASE("a new supervisor completes the stop of an unhealthy process") {
    one.send(on::Unhealthy{"500"});
    one.last.state = Lifecycle(spec.restart, one.last.record, one.clock.wall(), 1);
    one.send(on::Adopted{*one.last.record.process, Millis(0)});
    CHECK(one.phase() == Phase::kStopping);
    CHECK(one.last.state.stop_reason == StopReason::kFault);
  }
  SUBCASE("a restart is remembered before its signal") {
    one.send(on::Restart{});
    CHECK(one.last.record.process->restarting);
    CHECK(std::holds_alternative<act::Remember>(one.last.actions.front()));
    one.send(on::Deadline{});
    CHECK(std::get<act::Signal>(one.last.actions.back()).number == SIGKILL);
  }
}

TEST_CASE("an out-of-memory kill of another process, or of an earlier one, does not count") {
  const char* record =
      "3,812,90514023,-;Out of memory: Killed process 4711 (java) total-vm:9kB, anon-rss:8kB";
  CHECK(reportsOomKill(record, 4711, Millis(90'000)));
  CHECK_FALSE(reportsOomKill(record, 471, Millis(90'000)));
  CHECK_FALSE(reportsOomKill(record, 4711, Millis(91'000)));
}

TEST_CASE("shutdown: a service waits for those that depend on it, but not for its own cycle") {
  using Services = std::set<std::string>;
  CHECK(nextToStop({{"web", {"api", "remote"}}, {"api", {"db"}}, {"db", {}}, {"job", {}}}) ==
        Services{"job", "web"});
  CHECK(nextToStop({{"a", {"b"}}, {"b", {"a", "db"}}, {"db", {}}}) == Services{"a", "b"});
}

TEST_CASE("recovery: a process that only the slot knows is remembered before the slot is freed") {
  const protocol::GenerationSpec spec;
  const InstanceRecord instance;
  Stepper one(spec);
  CHECK(needsRecovery(one.last.record, 101));  // although the state does not say "prepared"
  one.last.record.process = kSomeProcess;
  const SeenProcess stranger{.pid = 101, .start_ticks = 9, .alive = true};
  const Recovery plan = planRecovery({.instance = instance,
                                      .record = one.last.record,
                                      .now = one.clock.wall(),
                                      .slot = 101,
                                      .at_slot = stranger},
                                     spec);
  CHECK(plan.record_earlier_exit);
  CHECK(plan.process == Recovery::Process::kRecordExit);
  REQUIRE(plan.is_unrecorded);
  one.send(on::Unrecorded{plan.newest, true});
  CHECK(one.last.record.process->pid == 101);
  CHECK(one.count<act::Remember>() == 1);
}

}  // namespace

}  // namespace cctl::shim

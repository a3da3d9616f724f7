// The vocabulary of lifecycle.h: what happens to a generation, and what it does in return.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "protocol/events.h"
#include "shim/decide/purpose.h"
#include "shim/persist/records.h"

namespace cctl::shim {

// How a main process ended.
struct ProcessExit {
  protocol::ExitReport report;  // only its status, usage, core and last lines
  bool left_processes = false;  // others were still running
  bool adopted = false;         // it was no child of this supervisor
  bool journaled = false;       // by an earlier supervisor

  bool hasStatus() const { return report.exit_status || report.signal; }
};

// What a signal would do to the processes of a generation now.
struct SignalState {
  bool handles_stop_signal = true;  // the main process
  bool main_dumps_core = false;
  bool any_dumps_core = false;
  bool may_save = false;    // a process that gets the stop signal catches or blocks it
  bool has_worked = false;  // since the last time that this was asked; see os/work_meter.h
  bool has_lasting_files = false;
  bool prints_stacks = false;  // a JVM would answer SIGQUIT; needed only for Unhealthy
};

enum class StartCause { kRequestOrBoot, kCrash, kJobRun };
enum class HealthChecks { kNone, kReadiness, kLivenessAndMemory, kMemory };

namespace on {

// Requests.
struct Start {};
struct Restart {};
struct Stop {
  bool until_next_shim = false;  // the generation stays desired
  std::string reason{};          // for the exit report
  bool after_run = false;        // a job's run goes on to its end
};
// Ends the wait of a stop that is in progress.
struct Kill {};
// An operator has sent the process this signal.
struct Signaled {
  int signal;
};
struct RunJob {
  WallTime at;
  std::vector<std::string> arguments{};
};

// Lifecycle::deadline has come.
struct Deadline {};
// A part of the generation has something for the journal.
struct Note {
  protocol::EventKind kind;
  std::string text;
};

// From the preparation and the process tree.
struct Prepared {};
struct StartFailed {
  std::string problem;
  std::vector<std::string> taken_ports{};
  bool journaled = false;
  bool lacks_data = false;
};
struct ReleaseAltered {
  std::string problem;
};
// Fails a job's run. The job stays on its schedule.
struct EndRun {
  std::string problem;
};
struct Spawned {
  ProcessRecord process;
};
struct MainChanged {
  int pid;
  uint64_t start_ticks;
};
struct MainEnded {
  std::string probe_answer{};
};
// The whole tree is gone.
struct Exited {
  ProcessExit exit;
};

// From health checks and sd_notify(3).
struct Healthy {
  std::string answer{};
  std::string warning{};
};
struct Unhealthy {
  std::string answer;
};
struct NotReady {
  std::string answer;
  std::vector<std::string> taken_ports{};
};
struct MemoryExceeded {
  uint64_t bytes;
};
struct StatusText {
  std::string text;
};
struct ExtendTimeout {
  Millis by;
};
struct MainNamed {
  int pid;
};

// From the recovery, before any request.
struct Adopted {
  ProcessRecord process;
  Millis age;
};
struct MissedExit {
  ProcessRecord process;
  ProcessExit exit;
};
// Of the recorded process, whose successor the last supervisor had already started.
struct EarlierExit {
  ProcessExit exit;
};
// Only the PID slot knows this process. Adopted or MissedExit follows.
struct Unrecorded {
  ProcessRecord process;
  bool journaled;
};
// It should run, and has no process.
struct Resume {
  bool lost_process = false;
  std::string schedule_problem{};
};
// Its wait for its dependencies is over; see boot_order.h.
struct DependenciesSettled {};

}  // namespace on

using LifecycleEvent =
    std::variant<on::Start, on::Restart, on::Stop, on::Kill, on::Signaled, on::RunJob, on::EndRun,
                 on::Deadline, on::Note, on::Prepared, on::StartFailed, on::ReleaseAltered,
                 on::Spawned, on::MainChanged, on::MainEnded, on::Exited, on::Healthy,
                 on::Unhealthy, on::NotReady, on::MemoryExceeded, on::StatusText, on::ExtendTimeout,
                 on::MainNamed, on::Adopted, on::MissedExit, on::EarlierExit, on::Unrecorded,
                 on::Resume, on::DependenciesSettled>;

namespace act {

// Leads to Prepared or StartFailed.
struct Prepare {
  StartCause cause;
};
// Leads to Spawned or StartFailed.
struct Spawn {
  Purpose purpose;
  std::vector<std::string> arguments{};  // beyond those of the spec
};
struct Check {
  HealthChecks checks;
};
// Leads to NotReady.
struct Diagnose {};
// Leads to MainChanged if the process belongs to the tree.
struct FollowMain {
  int pid;
};
struct Signal {
  int number;
  bool main_only = false;
};
// Sends SIGQUIT to the JVMs that handle it. The exit's last lines omit the dump.
struct RequestStacks {};
// Signals what the main process has left. Leads to Exited once that is gone.
struct Clear {
  int signal;
  bool group_has_it = false;
};
// Leads to Exited at once.
struct Abandon {};
// Frees the PID slot, and reaps the process after the journal is written.
struct Reap {};
// Cancels a start, and frees the log pipes and the control group.
struct Close {
  bool starts_again;
};
struct Journal {
  protocol::Event event;
};
struct FlushJournal {};
// Makes the records survive the supervisor now, and not only at the end of the loop's turn.
struct Remember {};
// The generation may become the instance's current one.
struct Promote {};
// Each answers all requests of its kind that wait.
struct AnswerStarts {
  protocol::StartReply reply;
};
struct AnswerStops {
  bool killed = false;  // these are as in protocol::StopReply
  bool cut_save = false;
  bool run_goes_on = false;
};

}  // namespace act

using LifecycleAction =
    std::variant<act::Prepare, act::Spawn, act::Check, act::Diagnose, act::FollowMain, act::Signal,
                 act::RequestStacks, act::Clear, act::Abandon, act::Reap, act::Close, act::Journal,
                 act::FlushJournal, act::Remember, act::Promote, act::AnswerStarts,
                 act::AnswerStops>;

}  // namespace cctl::shim

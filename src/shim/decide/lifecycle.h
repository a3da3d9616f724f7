// The life of one generation, as a pure function. ARCHITECTURE.md has the diagram.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "protocol/generation_spec.h"
#include "shim/decide/backoff.h"
#include "shim/decide/lifecycle_events.h"
#include "shim/decide/saving_wait.h"

namespace cctl::shim {

enum class Phase {
  kStopped,
  kPreparing,  // files are restored and verified; there is no process yet
  kPreStart,   // the hook runs, until its timeout
  kStarting,   // the program runs, and must be ready by the start timeout
  kReady,      // for a job: a run is in progress, until its timeout
  kUnhealthy,  // and `restart: never` keeps it running
  kStopping,   // it has the stop signal, until the grace period ends
  kDumping,    // the main process has SIGABRT or writes its core, and is awaited
  kClearing,   // all that is left of it has been killed, and is awaited
  kBackoff,    // until the restart
  kScheduled,  // a job, until its next run
  kFailed,
};

// Why the shim ends the process. It decides what follows the exit.
enum class StopReason {
  kNone,     // the restart policy decides
  kRequest,  // it stays stopped
  kRestart,  // it starts again, with a clean record
  kFault,    // it was late, unhealthy or altered: a failure, whatever its exit status
};

// What is known about the latest start.
struct StartAttempt {
  std::string problem;
  std::string probe_answer;
  std::string warning;  // about its readiness
  std::string stopped_for;
  protocol::StopCause stop_cause = protocol::StopCause::kOther;
  std::vector<std::string> taken_ports;
  SteadyTime ready_at{};
  int operator_signal = 0;         // the latest that an operator has sent
  bool may_have_notified = false;  // READY=1 may have been sent while no shim listened
  bool is_late = false;            // the start timeout has passed, and it may go on starting
  bool is_extended = false;        // the program has asked for more time
  bool is_hung = false;            // it is stopped for its liveness check, and should leave a core
  bool awaits_stacks = false;      // it is stopping, but the stop signal waits for a thread dump
  bool skipped_grace = false;  // it got SIGABRT first, so its children still lack the stop signal
  std::optional<SteadyTime> dump_limit;  // until when the shim postpones its kills
  std::optional<SteadyTime> stop_limit;  // the end of a requested stop that found it dumping
  std::optional<SavingWait> saving;      // takes the place of the grace period
  bool cut_save = false;                 // it was killed, and may have lost data
  bool main_ended = false;
  bool main_killed = false;  // the grace period ran out
  bool exited = false;       // Lifecycle::last_exit belongs to this attempt
};

// An instance that has missed its start timeout retries in a turn; see start_turns.h.
struct StartTurn {
  enum class Stage { kNone, kNeeded, kAwaited, kHeld };
  Stage stage = Stage::kNone;
  SteadyTime since{};  // the timeout
  bool isDue() const { return stage == Stage::kNeeded || stage == Stage::kAwaited; }
};

struct Lifecycle {
  // Continues from what an earlier supervisor recorded. `seed` is for the backoff's jitter.
  Lifecycle(const protocol::RestartPolicy& policy, const GenerationRecord& record, WallTime now,
            unsigned seed);

  bool atRest() const { return phase == Phase::kStopped || phase == Phase::kFailed; }
  bool isEnding() const {
    return phase == Phase::kStopping || phase == Phase::kDumping || phase == Phase::kClearing;
  }

  Phase phase = Phase::kStopped;
  WallTime since;
  std::optional<SteadyTime> deadline;  // of the phase
  StopReason stop_reason = StopReason::kNone;
  Backoff backoff;
  StartAttempt attempt;
  StartTurn turn;
  std::optional<protocol::ExitReport> last_exit;
  std::vector<std::string> not_limited;

  struct Request {
    SteadyTime at;
    bool is_restart = false;
    bool cut_save = false;
  };
  std::optional<Request> start_request;  // that waits for its answer
  bool on_schedule = false;              // a job that is scheduled again after this run
  bool awaits_port = false;              // the journal already says so
  bool awaits_data = false;              // likewise
  bool awaits_dependencies = false;      // in kPreparing, before the preparation has begun
  bool retries_slowly = false;           // the journal says so; until it has been stable
};

// All else that a step depends on.
struct Situation {
  const protocol::GenerationSpec& spec;
  const std::vector<std::string>& secrets;
  const GenerationRecord& record;
  const JobRecord& job;
  SteadyTime now;
  WallTime wall;
  int other_live = 0;  // another generation of a stateful instance or a job that has a process
  bool on_standby =
      false;  // a job's runs belong to another generation, or may belong to another host
  SignalState signals{};      // needed only for the events of mayEndProcess()
  bool has_free_turn = true;  // needed only while its turn is due
};

// Whether the shim may stop or kill a process on its own account after this event.
bool mayEndProcess(const LifecycleEvent& event);

// Whether the shim may send the stop signal after this event.
bool maySignalStop(const LifecycleEvent& event);

// The caller stores the records, and then performs the actions in order.
struct Transition {
  Lifecycle state;
  GenerationRecord record;
  JobRecord job;
  std::vector<LifecycleAction> actions{};
  bool needs_disk = true;  // false: the change to the records need not outlast a boot
};

Transition step(Lifecycle state, const LifecycleEvent& event, const Situation& situation);

}  // namespace cctl::shim

// A fake host: its processes, the anchor's memory and the disk. It outlasts every supervisor.
#pragma once

#include <map>
#include <optional>
#include <random>

#include "protocol/events.h"
#include "protocol/generation_spec.h"
#include "shim/persist/records.h"
#include "sim/supervisor/oracle.h"
#include "sim/supervisor/progress.h"

namespace cctl::shim::sim {

constexpr Millis kTick{50};
constexpr Millis kCommandTimeout{400};
constexpr Millis kJobPeriod{2'000};
constexpr WallTime kNever = WallTime::max();

// Each takes one safeguard away from the supervisor.
enum class Mutant {
  kNone,
  kNoPidSlot,
  kIgnoresStateful,
  kIgnoresJournal,
  kReapsFirst,
  kTrustsPid,
  kAnswersBeforeSync,
  kNoStateInAnchor,
  kCommandsSurvive,
  kNoSigkill,
  kNeverRestarts,
  kResumesNothing,
  kRunsNoJob,
  kRetriesEveryJob,
  kIgnoresLiveness,
  kSavesRunningFiles,
  kForgetsBackupRecord,
  kIgnoresBackupSchedule,
  kIgnoresGuests,
  kIgnoresDependencies
};

enum class Fault { kSupervisorDies, kAnchorDies, kBothDie, kPowerFails, kDiskFills };
// Thrown through the supervisor, which therefore does nothing more.
struct Death {
  Fault fault;
};

enum class Role { kProgram, kPreStart, kDescendant, kCommand, kForeign };
enum class Parent { kSupervisor, kAnchor, kOther };

struct Process {
  Role role = Role::kForeign;
  GenerationId id{};
  Parent parent = Parent::kOther;
  int pid = 0;
  uint64_t ticks = 0;  // its start time, which is unique
  uint64_t run = 0;    // the ticks of the ancestor that a supervisor started
  WallTime started{};
  bool alive = true;    // or else a zombie
  bool killed = false;  // it executes nothing more

  bool ignores_signals = false;
  WallTime ends_at = kNever;
  WallTime hangs_at = kNever;  // from then on, every command inside it times out
  WallTime notifies_at = kNever;
  int names_as_main = 0;
  bool became_main = false;
  protocol::ExitReport exit{};

  bool isOfService() const { return role != Role::kCommand && role != Role::kForeign; }
  bool runsService() const { return alive && !killed && isOfService(); }
};

struct Entry {
  protocol::Event event;
  uint64_t process = 0;  // the ticks of the process that it is about
  uint64_t run = 0;
};
// The alert of a crash loop quotes the last exit.
inline bool isExit(const Entry& entry) {
  return entry.event.exit && entry.event.kind != protocol::EventKind::kFailed &&
         entry.event.alert != protocol::AlertKind::kCrashLoop;
}

struct AnchorMemory {
  std::optional<StateData> state;
  std::map<std::string, int> slots;
  bool slots_complete = false;
  std::vector<Process> exits;
};

struct Disk {
  bool full = false;
  WallTime data_mounted_at{};  // the disk of stateful instances may be late at a boot
  StateData written;
  StateData synced;
  std::vector<Entry> journal;
  size_t journal_synced = 0;
  size_t journal_at_boot = 0;
  std::map<GenerationId, protocol::GenerationSpec> specs;
  std::set<protocol::InstanceRef> handover_marks;
  protocol::BackupRecord backup;  // of db/0
};

struct Machine {
  Machine(uint64_t seed, Mutant chosen, bool traces)
      : mutant(chosen),
        tracing(traces),
        has_replica_set(seed % 4 == 0),
        has_guests(seed % 4 == 1),
        has_turns(seed % 4 == 2),
        random(seed) {}

  WallTime now() const { return clock.wall(); }
  int below(int limit) { return static_cast<int>(random() % static_cast<uint64_t>(limit)); }
  bool oneIn(int cases) { return below(cases) == 0; }
  WallTime within(int millis) { return now() + Millis(below(millis)); }
  void trace(std::string_view what, std::string_view detail = {}) const;
  // Follows each effect of the supervisor. The planned fault may strike here.
  void afterEffect(std::string_view what, std::string_view detail = {});

  Process& add(Process process);
  Process* find(int pid);
  Process* find(int pid, uint64_t ticks);
  void signal(Process& process, int number);
  void reap(int pid);
  // Advances the time, and ends the processes that are due.
  void tick();
  // Call it once the supervisor is gone.
  void suffer(Fault fault);

  const Mutant mutant;
  const bool tracing;
  const bool has_replica_set;  // `db` has `primary`
  const bool has_guests;       // `job` and `web` use the data of `db`, whose deploys may overlap
  const bool has_turns;        // restarts for memory wait, and readiness is repeated
  std::mt19937_64 random;
  ManualClock clock;
  Oracle oracle{*this};
  Progress progress{*this};
  int boot = 1;
  std::map<int, Process> processes;
  std::map<int, Process> last_with_pid;  // of the services' processes, as they started
  uint64_t last_ticks = 0;
  int last_pid = 0;
  AnchorMemory anchor;
  Disk disk;
  BackupSnapshots repository;
  WallTime last_backup_step{};
  bool is_standby = false;      // db/0, if it has `primary`
  bool is_half_loaded = false;  // its data
  bool has_supervisor = false;
  bool in_request = false;                    // so a run that begins now is not a scheduled one
  std::map<GenerationId, WallTime> due_runs;  // the scheduled time of each job's latest run
  std::optional<Fault> planned;
  int effects_until_fault = 0;
};

}  // namespace cctl::shim::sim

// The content of the state file: which instances exist, what should run, and as which process.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/json.h"
#include "protocol/links.h"

namespace cctl::shim {

// A Backoff, for the next supervisor. Its times are of the steady clock, without the waits.
struct BackoffMemory {
  std::vector<Millis> restarts;  // the newest, ascending
  Millis waited{0};
  int consecutive = 0;
  bool operator==(const BackoffMemory&) const = default;
};

// A process, by what no later process can have too: pid and start time (within one boot).
struct ProcessRecord {
  int pid = 0;
  uint64_t start_ticks = 0;
  WallTime started{};
  bool ready = false;
  uint64_t out_pipe = 0;  // inodes of its log pipes, to know them again
  uint64_t err_pipe = 0;
  std::vector<std::string> not_limited{};  // limits that could not be applied to it, and why
  std::string status_text{};               // what it says of itself
  bool given_up = false;                   // told to end, so that another takes its place
  bool restarting = false;                 // the same, by order
  bool pre_start = false;                  // it is the hook, and the service's process comes next
  std::string postponed{};                 // the default check that it has failed, and is spared
  // The `needs` at its start, once those of GenerationSpec::read_at_start have changed.
  std::optional<std::vector<std::string>> needs{};
  Millis start_took{0};  // see InstanceStatus
  bool operator==(const ProcessRecord&) const = default;
};

struct GenerationRecord {
  int generation = 0;
  std::map<std::string, int> ports;
  std::vector<std::string> sockets;  // those of the ports that the shim binds
  std::vector<protocol::Link> links{};
  bool prepared = false;
  bool up = false;         // should run now, on this boot
  bool was_ready = false;  // since it was prepared
  bool waits = false;      // since the boot, for a command that says that it belongs here
  bool booting = false;    // it ran before the boot, and has not been stable since
  // The steady clock's time at the boot, until the first start since then; see decide/boot_order.h.
  std::optional<Millis> booted_at{};
  int restarts = 0;
  int crashes = 0;  // see protocol::CrashSeries
  WallTime crashing_since{};
  BackoffMemory backoff{};
  std::string failure;  // why it is failed; empty when it is not
  WallTime since{};
  std::optional<ProcessRecord> process;
  JsonText last_exit;         // an ExitReport, or null
  bool finishes_run = false;  // a job that is not `up`, and whose run goes on to its end
  bool operator==(const GenerationRecord&) const = default;
};

// Shared by the generations of a scheduled job, so that a rollout repeats no run.
struct JobRecord {
  WallTime handled_until{};  // see planJob()
  std::optional<WallTime> running_since;
  JsonText last_run;  // a JobRun, or null
  std::optional<WallTime> missed_run{};
  // The rest belongs to the run in progress.
  std::vector<std::string> arguments{};  // see JobRunRequest
  int failed_attempts = 0;
  std::string last_failure{};
  std::optional<WallTime> retry_at{};  // set between two attempts
  int retrying_generation = 0;
  bool operator==(const JobRecord&) const = default;
};

struct InstanceRecord {
  protocol::InstanceRef ref;
  int current = 0;  // the generation that a boot starts; 0: none yet
  int next_generation = 1;
  bool held = false;  // by `stop`: stays down until started
  // From the disk, which does not tell whether it had been stopped; until the next order.
  bool remade = false;
  std::string held_by;
  std::vector<GenerationRecord> generations;  // ascending
  JobRecord job{};
  bool in_handover = false;  // not in the file: see handover_mark.h

  GenerationRecord* find(int generation);
  bool operator==(const InstanceRecord&) const = default;
};

// It is the newest, and was allocated, prepared or told to start a moment ago: who asked for it is
// at work. One that stays as it is was given up.
bool isAboutToStart(const InstanceRecord& record, const GenerationRecord& generation, WallTime now);

struct StateData {
  std::string boot_id;
  std::map<std::string, uint64_t> tokens;  // highest fencing token seen, by service
  uint64_t alerts_settled = 0;             // event of the journal; see Hooks::onSettled()
  std::vector<InstanceRecord> instances;
  bool watched = false;  // ever, by a master
};

}  // namespace cctl::shim

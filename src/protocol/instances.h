// Requests that allocate, start and stop instances, and the status of instances.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "protocol/backup_state.h"
#include "protocol/disks.h"
#include "protocol/host_faults.h"
#include "protocol/links.h"
#include "protocol/messages.h"
#include "protocol/secret_certificate.h"

namespace cctl::protocol {

struct PortWish {
  std::string name;
  int fixed = 0;  // 0: any free one of the pool
  // Bound by the shim and passed on: all generations of the instance share one port.
  bool socket = false;
  bool udp = false;
};

// A new generation number and ports that were free on 0.0.0.0 and :: a moment ago, kept for this
// generation; no other instance of this shim gets them while it exists.
struct AllocateRequest {
  InstanceRef instance;
  std::vector<PortWish> ports;
  int pool_low = 0;
  int pool_high = 0;
  std::vector<int> avoid;
  Caller caller;
};
struct AllocateReply {
  int generation = 0;
  std::map<std::string, int> ports;
  int current = 0;  // the generation that a boot starts as yet; 0: none
};

// Reads back what was prepared.
struct GenerationRequest {
  InstanceRef instance;
  int generation = 0;  // 0: the current one; before any was ready, the newest that was prepared
};

enum class InstanceState { kStopped, kStarting, kReady, kUnhealthy, kStopping, kBackoff, kFailed };

std::string stateName(InstanceState state);

constexpr char kStoppedForMemory[] = "its memory stayed above";
constexpr char kStoppedForLiveness[] = "its liveness check failed: ";

// The reasons for a stop by the shim on which later decisions depend.
enum class StopCause { kOther, kLiveness, kMemory };

struct ExitReport {
  int pid = 0;
  uint64_t start_ticks = 0;    // since boot: with the pid, which process it was
  std::string release_digest;  // of what it ran
  WallTime at{};
  std::optional<int> exit_status;  // neither: not known (the shim was not its parent)
  std::optional<int> signal;
  bool core = false;        // the kernel says that it wrote one
  std::string core_file;    // where it was found
  std::string stopped_for;  // why the shim itself had stopped it; empty: it had not
  int restarts = 0;         // before this run, since it was started by order
  Millis uptime{0};
  Millis cpu_user{0};
  Millis cpu_system{0};
  uint64_t max_rss = 0;
  std::vector<std::string> last_lines;    // of this run's output, oldest first, at most 50
  bool out_of_memory = false;             // the kernel has killed it
  std::optional<StopCause> stop_cause{};  // with `stopped_for`; read it through stopCause()

  // A report that 0.11.0 or an older release has stored has only the text.
  StopCause stopCause() const {
    return stop_cause.value_or(stopped_for.starts_with(kStoppedForMemory)     ? StopCause::kMemory
                               : stopped_for.starts_with(kStoppedForLiveness) ? StopCause::kLiveness
                                                                              : StopCause::kOther);
  }
  // The program has ended with status 0, or was restarted for `restart.memory`.
  bool isRoutine() const {
    return stopped_for.empty() ? exit_status == 0 : stopCause() == StopCause::kMemory;
  }
  bool operator==(const ExitReport&) const = default;
};

// A finished run of a job.
struct JobRun {
  WallTime started{};
  Millis took{0};
  bool succeeded = false;
  std::string result{};      // for people: "exit status 0", "timed out after 10m"
  bool was_stopped = false;  // before it had finished, by a command or with its host
  // It stands for the runs on a host that the job has left without a report of them. `started` is
  // the time of that move.
  bool is_unknown = false;
  bool operator==(const JobRun&) const = default;
};

struct StartRequest {
  InstanceRef instance;
  int generation = 0;  // 0: the current one
  Caller caller;
  bool in_handover = false;  // see StopRequest; otherwise a start with a token ends the handover
  // For a job that moves here: these two fields of its JobStatus on the former host.
  std::optional<JobRun> last_run{};
  std::optional<WallTime> missed_run{};
};
// Replied to when the instance is ready, has failed, or its start time-out is over.
struct StartReply {
  InstanceState state = InstanceState::kStopped;
  int generation = 0;
  int pid = 0;
  Millis took{0};
  std::string problem;                   // why it is not ready, in words
  std::string health_answer;             // what the readiness probe last saw
  std::vector<std::string> port_taken;   // names of its ports that another process holds
  std::vector<std::string> not_limited;  // limits that this host cannot apply, and why
  std::optional<ExitReport> exit;
  bool cut_save = false;  // of a restart; see StopReply
  std::string warning{};  // about its readiness
};

struct StopRequest {
  InstanceRef instance;
  int generation = 0;  // 0: every generation that runs
  // Stays down over boots and restarts of the shim until started again. False for the old one of a
  // roll-out: only that generation is given up.
  bool hold = true;
  Caller caller;
  // A start that is undone: what a boot starts once nothing else of the instance is to run.
  int back_to = 0;
  // First records, even on a full disk, that the shim must not start the instance or a run of it by
  // itself, nor for a caller without a token.
  bool in_handover = false;
  bool after_run = false;  // a job's run goes on to its end, and the reply does not wait for it
};
struct StopReply {
  int stopped = 0;         // processes ended by this order
  bool killed = false;     // the grace ran out for the main process of one of them
  bool ended_run = false;  // one of them was the run of a job
  bool cut_save = false;   // one of them was killed, and may not have saved its data
  bool run_goes_on = false;
};

struct SignalRequest {
  InstanceRef instance;
  int signal = 0;
  Caller caller;
  bool reload = false;  // the generation's `reload` or `reload_signal` takes the place of `signal`
};  // → Empty

// Stops what runs of it and takes the instance off this host; its logs and data stay.
struct ForgetRequest {
  InstanceRef instance;
  Caller caller;
  bool data_moved = false;  // another host has the current data, so the copy here is renamed
};  // → StopReply

// Raises the highest token seen for a service: sent by whoever takes over a lock, so that the old
// owner's orders are refused from now on.
struct FenceRequest {
  std::string service;
  Caller caller;
};  // → Empty

// A scheduled job is kReady between runs too. InstanceStatus::pid is set only during a run.
struct JobStatus {
  std::optional<WallTime> next_run{};  // nullopt: the job is stopped
  std::optional<WallTime> running_since{};
  std::optional<JobRun> last_run{};      // of any generation of the instance
  std::optional<WallTime> missed_run{};  // the first that was skipped since the last success
  int failed_attempts = 0;               // of the run in progress
  bool operator==(const JobStatus&) const = default;
};

// Automatic restarts, with no run of kStableAfter between them.
struct CrashSeries {
  static constexpr Millis kStableAfter{600'000};
  int count = 0;
  WallTime since{};
  bool operator==(const CrashSeries&) const = default;
};

// A published endpoint to which a link or the proxy of this host cannot connect.
struct BlockedEndpoint {
  std::string service;
  int index = 0;
  std::string host;
  std::string text;  // "cannot reach db/0 on host1 at 10.0.0.1:5432: no answer in time"
  WallTime since{};
  bool operator==(const BlockedEndpoint&) const = default;
};

// What its own shim sees of an instance with `primary`.
struct MemberStatus {
  std::string probe{};
  bool is_known = false;  // both checks have run since it became ready
  bool is_primary = false;
  bool is_silent = false;  // `is_primary` is an earlier answer
  WallTime since{};        // of `is_primary`
  std::string lapse{};     // why it no longer passes its readiness check
  WallTime lapsed_at{};
  bool operator==(const MemberStatus&) const = default;
};

// A ready instance has failed its latest check under `health.ready.interval`. Three failures in a
// row are a lapse, for which the leader may withdraw it.
struct FailingCheck {
  static constexpr int kFailuresOfLapse = 3;
  int failures = 0;      // in a row; it stops counting at a lapse
  std::string answer{};  // of the last one that was counted
  WallTime since{};      // of the first
  Millis interval{0};
  // It repeats only by default, and each time the port has accepted it and sent no answer in time.
  bool is_only_late = false;

  bool isLapse() const { return failures >= kFailuresOfLapse; }
  bool operator==(const FailingCheck&) const = default;
};

// How far a stop for `restart.memory` or for a scheduled backup has come.
enum class RestartTurn {
  kNone,
  kAwaited,  // the restart is due, and waits until the leader withdraws the instance
  kGranted,  // it was withdrawn, and its clients are leaving
};

struct InstanceStatus {
  std::string service;
  int index = 0;
  int generation = 0;
  std::string version;
  std::string release_digest;
  std::string spec_digest;
  InstanceState state = InstanceState::kStopped;
  bool current = false;  // the generation that a boot would start
  bool wanted = false;   // should run
  bool remade = false;   // its host no longer knew whether it was stopped, and started it
  bool waits = false;    // after a boot or in a handover, for a start that says it belongs there
  int pid = 0;
  WallTime since{};  // of the state
  std::map<std::string, int> ports;
  int restarts = 0;  // since the generation was started by order
  uint64_t rss = 0;
  Millis cpu{0};
  int processes = 0;  // the main process and its descendants; 0: the shim does not count them
  uint64_t total_rss = 0;
  Millis total_cpu{0};
  int threads = 0;
  int fds = 0;
  uint64_t io_read = 0;  // bytes from and to disks, of the main process
  uint64_t io_written = 0;
  std::string status_text;               // what the service says of itself, by sd_notify(3)
  std::vector<std::string> not_limited;  // limits that this host cannot apply, and why
  std::string note;  // "backoff 3.2 s", "bin/x: content differs", "stopped by alice@ws"
  std::optional<ExitReport> last_exit;
  std::optional<JobStatus> job{};
  bool stateful = false;
  bool has_data = false;            // the data directory is not empty
  bool saves_at_stop = false;       // it runs a server that may write its first file only then
  std::string stopped_by{};         // the caller whose request holds it stopped
  std::vector<std::string> runs{};  // the IDs of hooks and one-off commands in progress
  std::optional<CrashSeries> crashes{};
  bool awaits_data = false;                // its data directory is absent, as `note` says
  std::vector<BlockedEndpoint> blocked{};  // a few, for its service on this host
  std::string missing_disk{};              // it was started without this disk of its `mounts`
  std::optional<BackupStatus> backup{};
  std::string bound_address{};    // at which the ports of its private network listen
  std::string network_problem{};  // why it cannot reach others, or they cannot reach it
  bool crash_loop = false;  // it is beyond its restart limit and retried slowly, until it is stable
  bool is_late = false;     // it is beyond its start timeout, and may go on starting
  bool is_requested = false;  // a command waits for its start or restart
  bool finishes_run = false;  // it is stopped once its run has ended
  std::optional<MemberStatus> member{};
  LayerDatabases layer_databases{};  // a few
  std::string data_of{};             // as in its spec
  bool awaits_owner = false;  // it was stopped with the owner of its data, and is not ready yet
  std::optional<FailingCheck> failing_check{};
  RestartTurn restart_turn = RestartTurn::kNone;
  RestartTurn backup_turn = RestartTurn::kNone;  // stays granted until it is ready again
  bool has_pre_stop = false;
  Millis start_took{
      0};  // until its process was ready; 0: not known, or it has extended its timeout
  std::optional<WallTime> killed_for_memory{};  // when the kernel last ended one of its processes
  std::vector<SecretCertificate> certificates{};

  bool isPrimary() const { return member && member->is_primary; }
  bool hasLapsed() const { return failsRepeatedCheck() || (member && !member->lapse.empty()); }
  bool failsRepeatedCheck() const { return failing_check && failing_check->isLapse(); }
  bool isRestartDue() const { return restart_turn != RestartTurn::kNone; }
  RestartTurn turn() const { return restart_turn > backup_turn ? restart_turn : backup_turn; }
  // Its state is `ready`, and the leader alone decides whether it gets clients.
  bool isImpaired() const { return failsRepeatedCheck() || turn() != RestartTurn::kNone; }
  // Quick restarts have not helped.
  bool keepsFailing() const {
    return state == InstanceState::kFailed || (crash_loop && state != InstanceState::kReady);
  }
};

// Items InstanceStatus, reply HostStatus.
struct StatusRequest {
  std::string service;  // empty: all
};
struct HostStatus {
  std::string host;
  WallTime now{};
  Millis uptime{0};
  double load1 = 0;
  int cpus = 0;
  uint64_t memory_total = 0;
  uint64_t memory_available = 0;
  uint64_t disk_total = 0;  // of the file system of ROOT
  uint64_t disk_free = 0;
  uint64_t net_received = 0;  // bytes since boot, all interfaces but lo
  uint64_t net_sent = 0;
  std::string shim_version;
  WallTime shim_since{};
  bool boot_hook = false;
  std::vector<LinkStatus> links{};  // of the requested service
  std::vector<DiskUse> disks{};     // only if the request names no service
  HostFaults faults{};              // the same
};

}  // namespace cctl::protocol

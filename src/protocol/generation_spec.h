// What a shim needs to run a generation, and the requests that carry it.
//
// Most new manifest keys change this file. A header that only passes these types on should use
// their declarations in messages.h, so that such a change rebuilds little.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "model/core/container.h"
#include "model/core/sandbox.h"
#include "model/core/scheduling.h"
#include "protocol/backup_state.h"
#include "protocol/links.h"
#include "protocol/messages.h"
#include "protocol/secret_certificate.h"

namespace cctl::protocol {

// kNotify: the service says so itself, by sd_notify(3).
enum class ProbeKind { kNone, kTcp, kHttp, kExec, kNotify, kGrpc };
struct Probe {
  ProbeKind kind = ProbeKind::kNone;
  std::string port;                  // name, for tcp, http and grpc
  std::string path;                  // for http; for grpc, the service to ask about
  std::vector<std::string> argv;     // for exec
  std::string host{};                // for http: the Host header; empty: the default
  std::vector<int> statuses{};       // for http: the accepted statuses; empty: the default
  std::optional<Millis> timeout{};   // of one readiness attempt; nullopt: the default
  std::optional<Millis> interval{};  // at which a ready instance repeats it; nullopt: never
  // The manifest has no `interval`. An image's HEALTHCHECK then repeats at its own.
  bool repeats_by_default = false;
  bool awaits_listener = false;  // for kNone: the program must listen on one of its TCP ports
  bool operator==(const Probe&) const = default;
};

// Asked again and again once the service is ready. `failures` failures in a row: unhealthy, and
// restarted. With kNotify a watchdog: WATCHDOG=1 must come within interval × failures.
struct Liveness {
  Probe probe;
  Millis interval{1'000};
  Millis timeout{500};  // of one attempt
  int failures = 3;
  bool is_patient = false;  // `timeout` does not apply; see shim/supervise/patient_liveness.h
  bool operator==(const Liveness&) const = default;
};

enum class RestartWhen { kAlways, kOnFailure, kNever };
struct RestartPolicy {
  RestartWhen when = RestartWhen::kAlways;
  Millis backoff_min{100};
  Millis backoff_max{30'000};
  int limit_count = 10;  // more restarts than this within the window: failed
  Millis limit_window{60'000};
  bool unlimited = false;  // limit_count and limit_window do not apply
  // Restarts the instance when the resident memory of all its processes stays above this many bytes
  // for `memory_for`.
  std::optional<uint64_t> memory_above{};
  Millis memory_for{0};
  bool retries_slowly = false;  // beyond the limit, in place of failing
  bool operator==(const RestartPolicy&) const = default;
};

struct ConfigFile {
  std::string path;  // relative to the generation's conf directory
  std::string mode;  // "0640"
  std::string content;
  bool operator==(const ConfigFile&) const = default;
};

// A command that runs to completion with the user, environment and limits of a generation.
struct TimedCommand {
  std::vector<std::string> argv;  // resolved like GenerationSpec::argv
  Millis timeout{60'000};
  bool operator==(const TimedCommand&) const = default;
};

// Makes a generation a job: the shim runs its argv at these times instead of keeping it running.
struct JobSchedule {
  std::string cron;                 // see model/core/schedule.h
  std::string time_zone{};          // an IANA name; empty: UTC
  std::optional<Millis> timeout{};  // of one run; nullopt: no limit
  bool operator==(const JobSchedule&) const = default;
};

// One rendering of a spec for one instance: all that a shim needs to run it, today or after a boot.
// Each field has a row in generation_fields.h, which says what an edit of it does.
struct GenerationSpec {
  std::string service;
  int index = 0;
  int generation = 0;
  std::string version;
  std::string release_digest;
  std::string spec_digest;
  std::vector<std::string> argv;  // argv[0] relative: inside the release; else absolute
  std::map<std::string, std::string> env;
  std::string user;  // empty: as the shim
  std::map<std::string, int> ports;
  std::vector<std::string> sockets;  // those of the ports that the shim binds and passes on
  std::vector<ConfigFile> config;
  Probe ready;
  std::optional<Liveness> live;
  Millis start_timeout{30'000};
  RestartPolicy restart;
  int stop_signal = 15;
  Millis stop_grace{10'000};
  // The endpoints that its files were made with, "SERVICE ADDRESS PORT=NUMBER…", and of those that
  // had none the SERVICE alone; nothing: not known. A shutdown is ordered by them.
  std::vector<std::string> needs;
  std::optional<uint64_t> limit_nofile;  // of setrlimit(2), as the next four; UINT64_MAX: unlimited
  std::optional<uint64_t> limit_nproc;
  std::optional<uint64_t> limit_core;     // bytes
  std::optional<uint64_t> limit_memlock;  // bytes
  std::optional<uint64_t> limit_stack;    // bytes
  std::optional<int> umask;               // nullopt: 022
  bool boot_waits = false;                // not started when the host is, but by the next command
  std::optional<uint64_t> limit_memory;   // bytes, of all its processes together
  std::optional<int> limit_cpu;           // thousandths of a processor
  uint64_t log_max_size = 64u << 20;
  int log_keep = 5;
  std::optional<int> log_mode;  // permission bits of the log files; nullopt: the default
  // Values in it that people are not to be shown. Only whoever shows it needs them.
  std::vector<std::string> secrets;
  // What it was rendered from beside the spec and the endpoints, for rendering it again when these
  // change; JSON, secrets in it. Empty: not known.
  std::string facts;

  std::optional<JobSchedule> schedule{};
  std::optional<TimedCommand> pre_start{};  // before each start of the process
  std::optional<TimedCommand> check{};      // validates each rendering before it is used
  // How the process reloads its config, in place of the signal that a request names: by this
  // command, which must succeed, or else by this signal unless it is 0.
  std::optional<TimedCommand> reload{};
  int reload_signal = 0;
  // Empty: the data directory. A relative path is inside the release, and "." is the release.
  std::string workdir{};
  // Paths of the release that lead to the same path in the data directory. The process then runs
  // from paths::linkedReleaseDir().
  std::vector<std::string> shared{};
  bool no_release = false;                  // nothing is installed: `version` is only a label
  bool stateful = false;                    // its generations run one at a time, but see `overlaps`
  bool stop_main_only = false;              // the stop signal goes to the main process first
  bool private_files = false;               // only the service's user may read the config files
  std::vector<std::string> capabilities{};  // ambient; see model/core/capabilities.h
  std::vector<std::string> udp_ports{};     // those of the ports that are UDP
  std::vector<Link> links{};                // sorted by name
  // The release is an image. `argv` then replaces its CMD, and may be empty. `user`, `workdir` and
  // all commands refer to the image.
  std::optional<ContainerSettings> container{};
  // Of a container that is a guest or a process of an application: the name behind `user: auto`.
  std::string application{};
  std::optional<BackupSpec> backup{};
  // The keys that the manifest omits, in generations of 0.6.0 to 0.11.0; see generation_edits.h.
  std::optional<std::vector<std::string>> unset{};
  std::string primary_probe{};  // as in the manifest
  bool overlaps = false;        // it may run beside an older generation, although it is stateful
  std::string data_of{};        // it uses the data directory of this service's instance 0

  bool may_start_late = false;  // once it has been ready, a start beyond its timeout is not killed
  Millis saving_grace{0};       // replaces `stop_grace` if a process catches or blocks the signal
  std::vector<std::string> links_waiting_once{};  // see Link::waits_once
  std::vector<std::string> read_at_start{};   // dependencies whose endpoints it does not read again
  std::vector<std::string> internal_ports{};  // of a container; see PeersRequest
  Scheduling scheduling{};
  std::optional<TimedCommand> pre_stop{};           // see protocol/pre_stop.h
  std::map<std::string, std::string> link_zones{};  // by the link's name; see Link::zone
  int job_retries = 0;                              // further attempts of a failed run
  Sandbox sandbox = Sandbox::kOff;
  SandboxOpenings openings{};
  bool has_home = false;  // HOME and TMPDIR are those of model/core/account_paths.h
  // Of a team's service: all its commands get no_new_privs and its limits on memory and CPU, and
  // it cannot exceed the shim's bounds on processes and on the time for a start or a stop.
  bool confined = false;
  std::vector<SecretCertificate> certificates{};
  // Only in a reply: the `needs` with which its process started, if they have changed since.
  std::optional<std::vector<std::string>> needs_at_start{};

  InstanceRef dataOwner() const {
    return data_of.empty() ? InstanceRef{service, index} : InstanceRef{data_of, 0};
  }

  bool leavesCores() const { return limit_core.value_or(0) > 0 && !container; }

  bool operator==(const GenerationSpec&) const = default;
};

struct PrepareRequest {
  GenerationSpec spec;
  Caller caller;
};

// A generation rendered again, with the ports, user and process that it has: each generated file is
// replaced whole, files that are not named are removed, and restarts and boots use the new files,
// arguments and environment. Unless `signal` is 0, the process is then reloaded as the generation
// says, or else by `signal`.
// kRefused if the generation's `check` rejects the rendering, and kFailed if `reload` fails. In
// both cases the previous rendering stays in force, and the error has the command's output.
struct ReconfigureRequest {
  GenerationSpec spec;  // names the generation; reconfigured() says which other fields count
  Caller caller;
  int signal = 0;
  // kRefused if the process fails a health check that these settings change.
  bool tries_checks = false;
  bool operator==(const ReconfigureRequest&) const = default;
};
// With `tries_checks`, a readiness check must pass one of its attempts, and a liveness check all.
constexpr int kReadinessTrials = 3;
constexpr int kLivenessTrials = 5;
constexpr Millis kBetweenLivenessTrials{1'000};
struct ReconfigureReply {
  std::string postponed{};  // a default that the process fails, and that waits for its next start
};

// With `files` it begins with what they say: they are written once nothing speaks against a
// restart.
struct RestartRequest {
  InstanceRef instance;
  Caller caller;
  std::optional<ReconfigureRequest> files;
};  // → StartReply

}  // namespace cctl::protocol

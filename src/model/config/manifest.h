// A service manifest: what inventory/services/*.yaml says, checked.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "model/config/secret_source.h"
#include "model/core/container.h"
#include "model/core/names.h"
#include "model/core/node.h"
#include "model/core/problem.h"
#include "model/core/route.h"
#include "model/core/sandbox.h"
#include "model/core/scheduling.h"

namespace cctl {

// Text that is a template, with its place for error messages.
struct TemplateText {
  std::string text;
  Location where;
};

// Where instances may run, and how many there are.
struct Place {
  std::string group;            // empty: `hosts` says it; "all" is every host
  std::vector<HostName> hosts;  // in the order of the file; empty for a group
  std::optional<int> count;     // so many over the group; nullopt: `per_host` on each host
  int per_host = 1;
  std::string spread;  // label whose values are used evenly; empty: none
  Location where;
  std::vector<ServiceName> apart{};  // services whose hosts it avoids
};

struct Port {
  std::string name;
  std::optional<uint16_t> fixed;  // nullopt: from the pool of the cluster
  bool socket = false;            // bound by the shim and passed on (LISTEN_FDS)
  bool local = false;             // the service listens on loopback only, on purpose
  bool udp = false;               // `protocol: udp`; a TCP port may have the same number

  bool is_public = false;  // `public: true`: it may listen on a public address

  bool isAuto() const { return !fixed; }
  // Two generations of an instance can have it at once.
  bool isShareable() const { return socket || isAuto(); }
};

// One entry of `connect`: a loopback port on the instance's host that leads to another service.
struct ServiceLink {
  std::string name;
  ServiceName target;
  std::string port{};             // of the target; empty: its only TCP port
  std::optional<int> instance{};  // nullopt: any
  Millis wait{30'000};            // how long a new connection waits for an endpoint
  bool ordered = true;            // its target counts as listed in `depends_on`
  bool waits_if_stopped = true;   // also after an operator has stopped its target
  Location where{};
  std::optional<uint16_t> local_port{};  // at which the program reaches it; nullopt: any
  bool waits_once = false;               // `wait` counts for each outage, not each connection
  std::string prefer{};  // a host label: connections stay within its value; empty: none
};

struct ConfigFile {
  std::string template_name;  // in inventory/templates/
  std::string path;           // below conf_dir; relative, without ".."
  mode_t mode = 0644;
  Location where;
  bool verbatim = false;  // `file:` instead of `template:`: copied without rendering
  bool reloads = true;    // false: only a new process takes a change of it
};

struct TcpProbe {
  std::string port;
};
struct HttpProbe {
  std::string port;
  std::string path;             // begins with '/'
  std::string host{};           // the Host header; empty: the shim's default
  std::vector<int> statuses{};  // accepted statuses, sorted; empty: the shim's default
};
// Calls grpc.health.v1.Health/Check, without TLS.
struct GrpcProbe {
  std::string port;
  std::string service{};  // empty: the server as a whole
};
struct ExecProbe {
  std::vector<TemplateText> argv;
};
struct NotifyProbe {};  // the service says so itself (sd_notify(3))
struct NoProbe {};      // ready once it has run for a moment
using Probe = std::variant<NoProbe, TcpProbe, HttpProbe, ExecProbe, NotifyProbe, GrpcProbe>;

// Asked for as long as it runs; `failures` failed attempts in a row and it is restarted. With a
// NotifyProbe: WATCHDOG=1 must come within interval × failures.
struct Liveness {
  Probe probe;
  Millis interval{5'000};
  std::optional<Millis> timeout{};  // of one attempt; nullopt: a late answer counts
  int failures = 6;
};

struct Health {
  Probe ready;
  std::optional<Millis> ready_timeout;  // of one attempt; nullopt: the shim's default
  std::optional<Liveness> live;
  Millis start_timeout{30'000};
  std::optional<Millis> ready_interval{};  // nullopt: `ready` is checked only at the start
  bool repeats_by_default = false;         // no interval is written; an image's check has its own
  bool awaits_listener = false;            // without `ready`: until one of its ports listens
  bool may_start_late = false;             // once it has been ready, a slow start is not killed
};

enum class RestartPolicy { kAlways, kOnFailure, kNever };

// Restart an instance whose memory use stays above `above` bytes for `duration`.
struct MemoryRestart {
  uint64_t above = 0;
  Millis duration{30'000};
};

struct Restart {
  RestartPolicy policy = RestartPolicy::kAlways;
  Millis backoff_first{100};
  Millis backoff_most{30'000};
  int limit_count = 10;         // more restarts than this …
  Millis limit_window{60'000};  // … in this time: failed
  bool unlimited = false;       // `limit: none`: the two fields above do not apply
  std::optional<MemoryRestart> memory{};
  bool retries_slowly = false;  // beyond the limit, in place of failing
};

struct Stop {
  int signal = 15;
  Millis grace{10'000};
  bool main_only = false;  // `target: main`: the signal goes to the main process, not its group
  Millis saving_grace{0};  // the longest wait for a process that saves, in place of `grace`
};

enum class UpgradeOrder { kStartFirst, kStopFirst };

// How many instances at once.
struct Batch {
  int value = 1;
  bool percent = false;

  int of(int total) const;  // at least 1; percentages round down
};

// When the answers to visitors roll an upgrade back.
struct ErrorLimit {
  bool is_on = true;
  std::optional<int> percent{};  // if it is set, a program's own 503 counts too
  std::optional<Millis> time{};  // if it is set, good answers do not end the wait early
};

struct Upgrade {
  std::optional<Batch> canary;  // replaced before all others
  Batch batch;
  UpgradeOrder order = UpgradeOrder::kStopFirst;
  Millis drain{5'000};      // at most: it ends when nobody is connected any more
  Millis min_drain{0};      // at least, for clients that poll
  Millis observe{0};        // how long new instances must stay ready before they count as good
  int max_failures = 0;     // instances that may fail before all is put back
  int max_unreachable = 0;  // hosts that may be out of reach
  ErrorLimit errors;
  int min_serving = 0;  // no command stops an instance if fewer would serve; 0: not set
};

enum class OnChange { kNone, kReload, kRestart };

struct Limits {
  static constexpr uint64_t kUnlimited = UINT64_MAX;
  std::optional<uint64_t> nofile;  // of setrlimit(2), as the next four; nullopt: as the shim has it
  std::optional<uint64_t> nproc;
  std::optional<uint64_t> core;     // bytes
  std::optional<uint64_t> memlock;  // bytes
  std::optional<uint64_t> stack;    // bytes
  std::optional<uint64_t> memory;   // bytes, of all its processes together
  std::optional<int> cpu;           // thousandths of a processor
  Scheduling scheduling{};
  std::optional<uint64_t> reserve{};  // bytes that placement counts in place of `memory`
};

struct LogLimits {
  uint64_t max_size = 64u << 20;  // bytes
  int keep = 5;
  std::optional<int> mode;  // permission bits of the log files; nullopt: the shim's default
};

// A command that runs to completion with the service's user, environment and config.
struct HookCommand {
  std::vector<TemplateText> run{};  // empty: the program of a task
  Millis timeout{600'000};
};

struct ServiceHooks {
  std::optional<HookCommand> pre_deploy;
  std::optional<HookCommand> post_deploy;
  std::optional<HookCommand> pre_start;
  std::optional<HookCommand> pre_stop;
};

// Exactly one of `signal` and `command` is set.
struct ReloadMethod {
  std::optional<int> signal{};
  std::optional<HookCommand> command{};
};

struct JobSchedule {
  std::string cron{};  // accepted by the parser in model/core/schedule.h
  std::string timezone = "UTC";
  std::optional<Millis> timeout{};  // of one run; nullopt: no limit
  int retries = 0;                  // further attempts of a failed run
};

// `backups` of cluster.yaml. Its texts may use only {{secret.NAME}}.
struct RepositorySettings {
  TemplateText url{};
  std::map<std::string, TemplateText> env{};
};

struct BackupSettings {
  JobSchedule schedule{"@daily"};
  int keep_days = 30;                // 0: forever
  std::vector<TemplateText> dump{};  // empty: the files are saved
  std::vector<TemplateText> load{};
  std::string volume{};  // that a dump of an image covers
  bool live = false;
  Millis max_stop{20'000};  // less than a route waits
  // Part of the spec, so that a change takes effect only with a deploy.
  RepositorySettings repository{};
  bool checks = true;
  std::string check_cron{};         // empty: every seven days
  std::string verify_cron{};        // empty: only on demand
  std::string database{};           // whose built-in commands `dump` and `load` are
  std::vector<std::string> omit{};  // paths below the data directory that need no backup

  bool stopsInstance() const { return dump.empty() && !live; }
};

// How a commit becomes a release.
struct BuildSettings {
  std::string context =
      ".";  // relative to the inventory's parent; the other paths are relative to it
  std::string run{};
  std::string output = ".";
  std::string dockerfile{};  // set exactly if the service has an image
  std::vector<std::string> options{};
  std::string arch{};
  bool bundler_env = true;
};

struct FailoverPolicy {
  Millis after{10'000};  // counted from the host's last heartbeat
};

// The version that a service with `release: none` is deployed as.
inline constexpr char kSystemVersion[] = "system";

using Vars = std::map<std::string, Node>;

// An entry of `vars_for`. Exactly one of `hosts` and `instances` is not empty.
struct SelectedVars {
  std::map<HostName, Location> hosts{};
  std::set<int> instances{};
  Vars vars{};
  Location where{};

  bool selects(const HostName& host, int index) const {
    return hosts.contains(host) || instances.contains(index);
  }
};

// The values that omitted keys have; see defaults.h. Specs store the number.
enum class Defaults {
  kUpTo0_11 = 1,
  kOf0_12 = 2,
  kBeforeSandbox = 3,  // the current ones, for processes that started without a home and a sandbox
  kCurrent = 4,
};

struct Manifest {
  ServiceName service;
  Place place;
  std::vector<TemplateText> run;  // empty only with `image`
  std::vector<Port> ports;        // in the order of the file
  std::vector<ConfigFile> config;
  std::vector<ServiceName> depends_on;  // includes the targets of ordered `links`
  std::vector<ServiceLink> links;       // sorted by name
  std::vector<HttpRoute> routes;
  std::map<std::string, TemplateText> env;
  std::string user;               // empty: whoever the shim runs as, or the image's user
  bool has_default_user = false;  // `user` is auto, but a rootless shim runs it as its login
  std::optional<int> umask;       // nullopt: 022
  bool boot_waits = false;        // for a command, when its host comes back
  Limits limits;
  Health health;
  Restart restart;
  Stop stop;
  Upgrade upgrade;
  std::map<ServiceName, OnChange> on_change;
  // For the other dependencies whose endpoints its config, `env` or `run` lists.
  std::map<ServiceName, OnChange> default_on_change;
  LogLimits logs;
  Vars vars;
  std::vector<SelectedVars> vars_for;  // they override `vars`, and later entries win
  // Names of variables and of `env` whose values nobody is to be shown.
  std::map<std::string, Location> secrets;
  SecretSources secret_sources;              // for {{secret.NAME}}; these win over the cluster's
  std::optional<SecretSource> secrets_from;  // has the secrets that no `secrets` defines

  ServiceHooks hooks;
  std::optional<HookCommand> check;  // validates a new rendering before it is used
  std::optional<ReloadMethod> reload;
  std::optional<JobSchedule> schedule;  // makes it a job, which has no ports
  std::optional<FailoverPolicy> failover;
  std::optional<BackupSettings> backup;
  std::string primary_probe;  // "api:/primary"; see model/core/primary.h
  bool stateful = false;      // implies no failover, and stop-first unless `order` is written
  ServiceName data_of;        // makes it a guest of that service; see ops/data/guests.h
  bool has_release = true;    // false for `release: none`: see kSystemVersion
  // `release` is stored as "{{release_dir}}" and `data` as "{{data_dir}}", which is the default
  // without a release. nullopt: the shim's default.
  std::optional<TemplateText> workdir;
  std::vector<std::string> shared;        // relative paths; none lies inside another
  std::vector<std::string> capabilities;  // sorted names from model/core/capabilities.h
  std::vector<std::string> tags;          // in the order of the file

  std::optional<Sandbox> sandbox;  // as it is written; see sandboxOf()
  SandboxOpenings openings;

  std::optional<ContainerSettings> container;  // set by `image`
  std::string repository;              // whose tags are the versions; empty for `image: true`
  std::optional<BuildSettings> build;  // `source` lacks it, and so do specs and installed masters

  // The team whose token has deployed it, which its spec records; empty for an operator's. Its
  // templates see only that team's values, and its processes are confined.
  std::string team;
  bool is_stand_in = false;  // see team_inventory.h

  Defaults defaults = Defaults::kCurrent;
  Location where;  // of the file
  Node source;     // the file with its overrides merged: what the spec digest is made of

  // The manifest does not say whether its files matter, so the files in its data directory decide.
  bool leavesStateOpen() const { return source.find("stateful") == nullptr && !failover; }
  bool isReplicaSet() const { return !primary_probe.empty(); }
  bool isJob() const { return schedule.has_value(); }
  bool isGuest() const { return !data_of.empty(); }
  // Two generations may use its lasting files at once.
  bool overlaps() const { return stateful && upgrade.order == UpgradeOrder::kStartFirst; }
  // A job whose program is its pre_deploy hook.
  bool isTask() const;
  bool hasPrivateNetwork() const { return container && !container->host_network; }
  // The port of the host that the link takes by the manifest's choice.
  std::optional<uint16_t> hostPortOf(const ServiceLink& link) const {
    return hasPrivateNetwork() ? std::nullopt : link.local_port;
  }
  bool hasAutoAccount() const { return !container && user == kAutoUser; }
  bool needsRootShim() const { return container || (hasAutoAccount() && !has_default_user); }
  // The account that its hosts must already have; empty if it needs none.
  std::string hostUser() const { return container || hasAutoAccount() ? "" : user; }
  // Whether `vars` or any entry of `vars_for` has the variable.
  bool setsVariable(const std::string& name) const;
  const Port* findPort(std::string_view name) const;
  bool allPortsShareable() const;
};

std::string_view onChangeName(OnChange action);

}  // namespace cctl

#include "protocol/messages.h"

#include <array>
#include <utility>

#include "protocol/acceptor_fields.h"
#include "protocol/backup_fields.h"
#include "protocol/codec.h"
#include "protocol/container_fields.h"
#include "protocol/define.h"
#include "protocol/diagnostics.h"
#include "protocol/disk_fields.h"
#include "protocol/generation_spec.h"
#include "protocol/host_fault_fields.h"
#include "protocol/host_settings.h"
#include "protocol/logs.h"
#include "protocol/names.h"
#include "protocol/releases.h"
#include "protocol/session.h"

namespace cctl::protocol {

template <typename E>
using EnumName = std::pair<E, std::string_view>;

static auto enumNames(ProbeKind) {
  return std::array{EnumName<ProbeKind>{ProbeKind::kNone, "none"},
                    EnumName<ProbeKind>{ProbeKind::kTcp, "tcp"},
                    EnumName<ProbeKind>{ProbeKind::kHttp, "http"},
                    EnumName<ProbeKind>{ProbeKind::kExec, "exec"},
                    EnumName<ProbeKind>{ProbeKind::kNotify, "notify"},
                    EnumName<ProbeKind>{ProbeKind::kGrpc, "grpc"}};
}

static auto enumNames(RestartWhen) {
  return std::array{EnumName<RestartWhen>{RestartWhen::kAlways, "always"},
                    EnumName<RestartWhen>{RestartWhen::kOnFailure, "on-failure"},
                    EnumName<RestartWhen>{RestartWhen::kNever, "never"}};
}

static auto enumNames(InstanceState) {
  using S = InstanceState;
  return std::array{EnumName<S>{S::kStopped, "stopped"},   EnumName<S>{S::kStarting, "starting"},
                    EnumName<S>{S::kReady, "ready"},       EnumName<S>{S::kUnhealthy, "unhealthy"},
                    EnumName<S>{S::kStopping, "stopping"}, EnumName<S>{S::kBackoff, "backoff"},
                    EnumName<S>{S::kFailed, "failed"}};
}

static auto enumNames(RestartTurn) {
  using T = RestartTurn;
  return std::array{EnumName<T>{T::kNone, "none"}, EnumName<T>{T::kAwaited, "awaited"},
                    EnumName<T>{T::kGranted, "granted"}};
}

static auto enumNames(StopCause) {
  using C = StopCause;
  return std::array{EnumName<C>{C::kOther, "other"}, EnumName<C>{C::kLiveness, "liveness"},
                    EnumName<C>{C::kMemory, "memory"}};
}

static auto enumNames(EventKind) {
  using K = EventKind;
  return std::array{EnumName<K>{K::kShimStart, "shim-start"},
                    EnumName<K>{K::kShimStop, "shim-stop"},
                    EnumName<K>{K::kOrder, "order"},
                    EnumName<K>{K::kStart, "start"},
                    EnumName<K>{K::kReady, "ready"},
                    EnumName<K>{K::kExit, "exit"},
                    EnumName<K>{K::kStop, "stop"},
                    EnumName<K>{K::kBackoff, "backoff"},
                    EnumName<K>{K::kFailed, "failed"},
                    EnumName<K>{K::kInstall, "install"},
                    EnumName<K>{K::kRefused, "refused"},
                    EnumName<K>{K::kNames, "names"},
                    EnumName<K>{K::kAdopt, "adopt"},
                    EnumName<K>{K::kLost, "lost"},
                    EnumName<K>{K::kUnhealthy, "unhealthy"},
                    EnumName<K>{K::kHealthy, "healthy"},
                    EnumName<K>{K::kHook, "hook"},
                    EnumName<K>{K::kView, "view"}};
}

static auto enumNames(AlertKind) {
  using K = AlertKind;
  return std::array{EnumName<K>{K::kCrash, "crash"}, EnumName<K>{K::kCrashLoop, "crash-loop"},
                    EnumName<K>{K::kUnhealthy, "unhealthy"}, EnumName<K>{K::kRefused, "refused"}};
}

static auto enumNames(ViewKind) {
  using K = ViewKind;
  return std::array{EnumName<K>{K::kPrometheus, "prometheus"}, EnumName<K>{K::kNginx, "nginx"},
                    EnumName<K>{K::kHaproxy, "haproxy"}, EnumName<K>{K::kPlain, "plain"}};
}

std::string stateName(InstanceState state) { return nameOfEnum(state); }
std::string eventName(EventKind kind) { return nameOfEnum(kind); }

CCTL_DESCRIBE(Caller) { v("by", m.by), v("reason", m.reason), v.maybe("token", m.token); }
CCTL_DESCRIBE(InstanceRef) { v("service", m.service), v("index", m.index); }
CCTL_DESCRIBE(HelloRequest) { v("protocol", m.protocol), v("client", m.client); }
CCTL_DESCRIBE(HelloReply) {
  v("protocol", m.protocol), v("version", m.version), v("digest", m.digest);
  v("cluster", m.cluster), v("host", m.host), v("root", m.root), v.maybe("advertise", m.advertise);
  v("boot_id", m.boot_id), v("acceptor", m.acceptor), v.maybe("membership", m.membership);
  v.maybe("registry_problem", m.registry_problem), v.maybe("link_problem", m.link_problem);
  v("pid", m.pid), v("uid", m.uid), v.maybe("new_machine", m.is_new_machine);
  v.maybe("user", m.user), v("now", m.now);
  v.maybe("addresses", m.addresses), v.maybe("operators", m.operators);
  v.maybe("commit_time", m.commit_time), v.maybe("boot_hook_problem", m.boot_hook_problem);
  v.maybe("logout_risk", m.logout_risk);
  v.maybe("features", m.features), v.maybe("watched", m.watched);
  v.maybe("chose_ipv4", m.chose_ipv4), v.maybe("default_user", m.default_user);
  v.maybe("root_aliases", m.root_aliases), v.maybe("closed_dir", m.closed_dir);
  v.maybe("cluster_release", m.cluster_release);
  v.maybe("basic_problem", m.basic_problem), v.maybe("strict_problem", m.strict_problem);
}
CCTL_DESCRIBE(ReleaseFile) {
  v("path", m.path), v.maybe("sha256", m.sha256), v.maybe("size", m.size);
  v.maybe("executable", m.executable), v.maybe("link", m.link);
}
CCTL_DESCRIBE(PushRequest) {
  v("service", m.service), v("version", m.version), v("digest", m.digest), v("files", m.files);
  v.maybe("by", m.by), v.maybe("share", m.share), v.maybe("programs", m.programs),
      v.maybe("private", m.private_paths);
}
CCTL_DESCRIBE(PushNeed) { v("files", m.files); }
CCTL_DESCRIBE(PushReply) { v("installed", m.installed), v("received", m.received); }
CCTL_DESCRIBE(ReleasesRequest) { v.maybe("service", m.service); }
CCTL_DESCRIBE(InstalledRelease) {
  v("service", m.service), v("version", m.version), v("digest", m.digest);
  v.maybe("installed", m.installed);
}
CCTL_DESCRIBE(VerifyRequest) { v.maybe("service", m.service); }
CCTL_DESCRIBE(VerifyItem) {
  v("service", m.service), v("version", m.version), v("digest", m.digest);
  v("problems", m.problems), v.maybe("index", m.index), v.maybe("pid", m.pid);
  v.maybe("exe_sha256", m.exe_sha256);
}
CCTL_DESCRIBE(ReleaseShowRequest) { v("service", m.service), v("version", m.version); }
CCTL_DESCRIBE(ReleaseContents) {
  v("digest", m.digest), v("files", m.files), v.maybe("signatures", m.signatures);
  v.maybe("programs", m.programs), v.maybe("private", m.private_paths);
}
CCTL_DESCRIBE(SignaturesRequest) {
  v("service", m.service), v("version", m.version), v("signatures", m.signatures);
}
CCTL_DESCRIBE(ReleaseReadRequest) {
  v("service", m.service), v("version", m.version), v("path", m.path);
}
CCTL_DESCRIBE(PruneRequest) {
  v("service", m.service), v.maybe("keep", m.keep), v.maybe("keep_specs", m.keep_specs);
  v.maybe("dry_run", m.dry_run), v("caller", m.caller);
}
CCTL_DESCRIBE(PrunedRelease) {
  v("version", m.version), v("size", m.size), v.maybe("kept_by", m.kept_by);
}
CCTL_DESCRIBE(PruneReply) { v("releases", m.releases), v("specs", m.specs); }
CCTL_DESCRIBE(SpecPutRequest) { v("service", m.service), v("digest", m.digest), v("text", m.text); }
CCTL_DESCRIBE(SpecGetRequest) { v("service", m.service), v("digest", m.digest); }
CCTL_DESCRIBE(SpecText) { v("text", m.text); }
CCTL_DESCRIBE(Probe) {
  v("kind", m.kind), v.maybe("port", m.port), v.maybe("path", m.path), v.maybe("argv", m.argv);
  v.maybe("host", m.host), v.maybe("statuses", m.statuses), v.maybe("timeout", m.timeout);
  v.maybe("interval", m.interval), v.maybe("repeats_by_default", m.repeats_by_default);
  v.maybe("awaits_listener", m.awaits_listener);
}
CCTL_DESCRIBE(Liveness) {
  v("probe", m.probe), v("interval", m.interval), v("timeout", m.timeout);
  v("failures", m.failures), v.maybe("patient", m.is_patient);
}
CCTL_DESCRIBE(RestartPolicy) {
  v("when", m.when), v("backoff_min", m.backoff_min), v("backoff_max", m.backoff_max);
  v("limit_count", m.limit_count), v("limit_window", m.limit_window);
  v.maybe("unlimited", m.unlimited), v.maybe("memory_above", m.memory_above);
  v.maybe("memory_for", m.memory_for), v.maybe("retries_slowly", m.retries_slowly);
}
CCTL_DESCRIBE(TimedCommand) { v("argv", m.argv), v("timeout", m.timeout); }
CCTL_DESCRIBE(JobSchedule) {
  v("cron", m.cron), v.maybe("time_zone", m.time_zone), v.maybe("timeout", m.timeout);
}
CCTL_DESCRIBE(ConfigFile) { v("path", m.path), v("mode", m.mode), v("content", m.content); }
CCTL_DESCRIBE(Link) {
  v("service", m.service), v("name", m.name), v("target", m.target), v("port", m.port);
  v.maybe("instance", m.instance), v("wait", m.wait), v.maybe("local_port", m.local_port);
  v.maybe("inside_port", m.inside_port), v.maybe("port_claim", m.port_claim);
  v.maybe("to_loopback", m.to_loopback), v.maybe("waits_once", m.waits_once);
  v.maybe("fails_if_stopped", m.fails_if_stopped), v.maybe("follows_primary", m.follows_primary);
  v.maybe("zone", m.zone);
}
CCTL_DESCRIBE(SecretCertificate) {
  v("secret", m.secret), v("not_before", m.not_before), v("not_after", m.not_after);
}
CCTL_DESCRIBE(GenerationSpec) {
  v("service", m.service), v("index", m.index), v("generation", m.generation);
  v("version", m.version), v("release_digest", m.release_digest), v("spec_digest", m.spec_digest);
  v("argv", m.argv), v("env", m.env), v.maybe("user", m.user), v("ports", m.ports);
  v.maybe("sockets", m.sockets), v.maybe("live", m.live);
  v("config", m.config), v("ready", m.ready), v("start_timeout", m.start_timeout);
  v("restart", m.restart), v("stop_signal", m.stop_signal), v("stop_grace", m.stop_grace);
  v.maybe("limit_nofile", m.limit_nofile), v.maybe("limit_core", m.limit_core);
  v.maybe("limit_nproc", m.limit_nproc), v.maybe("limit_memlock", m.limit_memlock);
  v.maybe("limit_stack", m.limit_stack), v.maybe("umask", m.umask);
  v.maybe("boot_waits", m.boot_waits);
  v.maybe("limit_memory", m.limit_memory), v.maybe("limit_cpu", m.limit_cpu);
  v("log_max_size", m.log_max_size), v("log_keep", m.log_keep), v.maybe("log_mode", m.log_mode);
  v.maybe("secrets", m.secrets), v.maybe("facts", m.facts), v.maybe("needs", m.needs);
  v.maybe("schedule", m.schedule), v.maybe("pre_start", m.pre_start), v.maybe("check", m.check);
  v.maybe("workdir", m.workdir), v.maybe("shared", m.shared), v.maybe("no_release", m.no_release);
  v.maybe("stateful", m.stateful), v.maybe("stop_main_only", m.stop_main_only);
  v.maybe("private_files", m.private_files), v.maybe("capabilities", m.capabilities);
  v.maybe("udp_ports", m.udp_ports), v.maybe("reload", m.reload);
  v.maybe("reload_signal", m.reload_signal), v.maybe("links", m.links);
  v.maybe("container", m.container), v.maybe("application", m.application);
  v.maybe("backup", m.backup), v.maybe("unset", m.unset), v.maybe("primary_probe", m.primary_probe);
  v.maybe("link_zones", m.link_zones), v.maybe("job_retries", m.job_retries);
  v.maybe("overlaps", m.overlaps), v.maybe("data_of", m.data_of);
  v.maybe("may_start_late", m.may_start_late), v.maybe("saving_grace", m.saving_grace);
  v.maybe("links_waiting_once", m.links_waiting_once), v.maybe("read_at_start", m.read_at_start);
  v.maybe("internal_ports", m.internal_ports), v.maybe("needs_at_start", m.needs_at_start);
  v.maybe("nice", m.scheduling.nice), v.maybe("cpus", m.scheduling.cpus);
  v.maybe("oom_score", m.scheduling.oom_score), v.maybe("pre_stop", m.pre_stop);
  v.maybe("sandbox", m.sandbox), v.maybe("mounts", m.openings.mounts);
  v.maybe("setuid", m.openings.setuid), v.maybe("has_home", m.has_home);
  v.maybe("confined", m.confined), v.maybe("certificates", m.certificates);
}
CCTL_DESCRIBE(PortWish) {
  v("name", m.name), v.maybe("fixed", m.fixed), v.maybe("socket", m.socket), v.maybe("udp", m.udp);
}
CCTL_DESCRIBE(AllocateRequest) {
  v("instance", m.instance), v("ports", m.ports), v("pool_low", m.pool_low);
  v("pool_high", m.pool_high), v.maybe("avoid", m.avoid), v("caller", m.caller);
}
CCTL_DESCRIBE(AllocateReply) {
  v("generation", m.generation), v("ports", m.ports), v.maybe("current", m.current);
}
CCTL_DESCRIBE(PrepareRequest) { v("spec", m.spec), v("caller", m.caller); }
CCTL_DESCRIBE(GenerationRequest) { v("instance", m.instance), v.maybe("generation", m.generation); }
CCTL_DESCRIBE(ExitReport) {
  v("pid", m.pid), v.maybe("start_ticks", m.start_ticks), v("at", m.at);
  v.maybe("release_digest", m.release_digest);
  v.maybe("exit_status", m.exit_status), v.maybe("signal", m.signal), v.maybe("core", m.core);
  v.maybe("core_file", m.core_file), v.maybe("stopped_for", m.stopped_for);
  v.maybe("restarts", m.restarts), v("uptime", m.uptime);
  v.maybe("cpu_user", m.cpu_user), v.maybe("cpu_system", m.cpu_system);
  v.maybe("max_rss", m.max_rss), v.maybe("last_lines", m.last_lines);
  v.maybe("out_of_memory", m.out_of_memory), v.maybe("stop_cause", m.stop_cause);
}
CCTL_DESCRIBE(JobRun) {
  v("started", m.started), v("took", m.took), v("succeeded", m.succeeded), v("result", m.result);
  v.maybe("stopped", m.was_stopped), v.maybe("unknown", m.is_unknown);
}
CCTL_DESCRIBE(StartRequest) {
  v("instance", m.instance), v.maybe("generation", m.generation), v("caller", m.caller);
  v.maybe("in_handover", m.in_handover);
  v.maybe("last_run", m.last_run), v.maybe("missed_run", m.missed_run);
}
CCTL_DESCRIBE(StartReply) {
  v("state", m.state), v("generation", m.generation), v("pid", m.pid), v("took", m.took);
  v.maybe("problem", m.problem), v.maybe("health_answer", m.health_answer);
  v.maybe("port_taken", m.port_taken), v.maybe("not_limited", m.not_limited);
  v.maybe("exit", m.exit), v.maybe("cut_save", m.cut_save), v.maybe("warning", m.warning);
}
CCTL_DESCRIBE(StopRequest) {
  v("instance", m.instance), v.maybe("generation", m.generation), v("hold", m.hold);
  v("caller", m.caller), v.maybe("back_to", m.back_to), v.maybe("in_handover", m.in_handover);
  v.maybe("after_run", m.after_run);
}
CCTL_DESCRIBE(StopReply) {
  v("stopped", m.stopped), v.maybe("killed", m.killed), v.maybe("ended_run", m.ended_run);
  v.maybe("cut_save", m.cut_save), v.maybe("run_goes_on", m.run_goes_on);
}
CCTL_DESCRIBE(SignalRequest) {
  v("instance", m.instance), v("signal", m.signal), v("caller", m.caller);
  v.maybe("reload", m.reload);
}
CCTL_DESCRIBE(ReconfigureRequest) {
  v("spec", m.spec), v("caller", m.caller), v.maybe("signal", m.signal);
  v.maybe("tries_checks", m.tries_checks);
}
CCTL_DESCRIBE(ReconfigureReply) { v.maybe("postponed", m.postponed); }
CCTL_DESCRIBE(RestartRequest) {
  v("instance", m.instance), v("caller", m.caller), v.maybe("files", m.files);
}
CCTL_DESCRIBE(ForgetRequest) {
  v("instance", m.instance), v("caller", m.caller), v.maybe("data_moved", m.data_moved);
}
CCTL_DESCRIBE(FenceRequest) { v("service", m.service), v("caller", m.caller); }
CCTL_DESCRIBE(JobStatus) {
  v.maybe("next_run", m.next_run), v.maybe("running_since", m.running_since);
  v.maybe("last_run", m.last_run), v.maybe("missed_run", m.missed_run);
  v.maybe("failed_attempts", m.failed_attempts);
}
CCTL_DESCRIBE(CrashSeries) { v("count", m.count), v("since", m.since); }
CCTL_DESCRIBE(BlockedEndpoint) {
  v("service", m.service), v("index", m.index), v("host", m.host), v("text", m.text),
      v("since", m.since);
}
CCTL_DESCRIBE(MemberStatus) {
  v("probe", m.probe), v.maybe("known", m.is_known), v.maybe("primary", m.is_primary);
  v.maybe("silent", m.is_silent), v("since", m.since);
  v.maybe("lapse", m.lapse), v.maybe("lapsed_at", m.lapsed_at);
}
CCTL_DESCRIBE(FailingCheck) {
  v("failures", m.failures), v("answer", m.answer), v("since", m.since), v("interval", m.interval);
  v.maybe("only_late", m.is_only_late);
}
CCTL_DESCRIBE(InstanceStatus) {
  v("service", m.service), v("index", m.index), v("generation", m.generation);
  v("version", m.version), v("release_digest", m.release_digest), v("spec_digest", m.spec_digest);
  v("state", m.state), v("current", m.current), v("wanted", m.wanted), v.maybe("remade", m.remade),
      v.maybe("waits", m.waits), v("pid", m.pid);
  v("since", m.since), v("ports", m.ports), v("restarts", m.restarts), v.maybe("rss", m.rss);
  v.maybe("cpu", m.cpu), v.maybe("threads", m.threads), v.maybe("fds", m.fds);
  v.maybe("processes", m.processes), v.maybe("total_rss", m.total_rss);
  v.maybe("total_cpu", m.total_cpu);
  v.maybe("io_read", m.io_read), v.maybe("io_written", m.io_written);
  v.maybe("status_text", m.status_text), v.maybe("not_limited", m.not_limited);
  v.maybe("note", m.note), v.maybe("last_exit", m.last_exit);
  v.maybe("job", m.job), v.maybe("stateful", m.stateful), v.maybe("has_data", m.has_data);
  v.maybe("saves_at_stop", m.saves_at_stop);
  v.maybe("backup", m.backup);
  v.maybe("stopped_by", m.stopped_by), v.maybe("runs", m.runs), v.maybe("crashes", m.crashes);
  v.maybe("awaits_data", m.awaits_data), v.maybe("blocked", m.blocked);
  v.maybe("data_of", m.data_of), v.maybe("awaits_owner", m.awaits_owner);
  v.maybe("missing_disk", m.missing_disk), v.maybe("bound_address", m.bound_address);
  v.maybe("network_problem", m.network_problem);
  v.maybe("crash_loop", m.crash_loop), v.maybe("late", m.is_late);
  v.maybe("requested", m.is_requested), v.maybe("finishes_run", m.finishes_run);
  v.maybe("member", m.member), v.maybe("layer_databases", m.layer_databases);
  v.maybe("failing_check", m.failing_check), v.maybe("restart_turn", m.restart_turn);
  v.maybe("backup_turn", m.backup_turn), v.maybe("has_pre_stop", m.has_pre_stop);
  v.maybe("start_took", m.start_took), v.maybe("killed_for_memory", m.killed_for_memory);
  v.maybe("certificates", m.certificates);
}
CCTL_DESCRIBE(LinkStatus) {
  v("service", m.service), v("name", m.name), v("target", m.target), v("local_port", m.local_port);
  v("endpoints", m.endpoints), v("open", m.open), v("waiting", m.waiting), v("failed", m.failed);
  v.maybe("problem", m.problem), v.maybe("connected", m.connected), v.maybe("crossed", m.crossed);
}
CCTL_DESCRIBE(StatusRequest) { v.maybe("service", m.service); }
CCTL_DESCRIBE(HostStatus) {
  v("host", m.host), v("now", m.now), v("uptime", m.uptime), v("load1", m.load1), v("cpus", m.cpus);
  v("memory_total", m.memory_total), v("memory_available", m.memory_available);
  v("disk_total", m.disk_total), v("disk_free", m.disk_free), v("shim_version", m.shim_version);
  v.maybe("net_received", m.net_received), v.maybe("net_sent", m.net_sent);
  v("shim_since", m.shim_since), v("boot_hook", m.boot_hook), v.maybe("links", m.links);
  v.maybe("disks", m.disks), v.maybe("faults", m.faults);
}
CCTL_DESCRIBE(LogPosition) {
  v("inode", m.inode), v("offset", m.offset), v.maybe("stem", m.stem);
  v.maybe("after", m.after), v.maybe("time", m.time);
}
CCTL_DESCRIBE(LogsItem) {
  v("inode", m.inode), v("offset", m.offset), v.maybe("stem", m.stem);
  v.maybe("after", m.after), v.maybe("time", m.time);
  v.maybe("at_present", m.is_at_present), v.maybe("waits", m.waits);
}
CCTL_DESCRIBE(LogsRequest) {
  v("instance", m.instance), v("lines", m.lines), v.maybe("follow", m.follow);
  v.maybe("positions", m.positions), v.maybe("from", m.from);
  v.maybe("since", m.since), v.maybe("until", m.until), v.maybe("grep", m.grep);
  v.maybe("masked", m.masked), v.maybe("context", m.context), v.maybe("former", m.former);
  v.maybe("window", m.window), v.maybe("all", m.takes_all);
}
CCTL_DESCRIBE(Event) {
  v("seq", m.seq), v("at", m.at), v("kind", m.kind), v.maybe("service", m.service);
  v("index", m.index), v.maybe("generation", m.generation), v.maybe("version", m.version);
  v.maybe("pid", m.pid), v.maybe("by", m.by), v.maybe("reason", m.reason), v("text", m.text);
  v.maybe("exit", m.exit), v.maybe("alert", m.alert), v.maybe("job", m.job);
}
CCTL_DESCRIBE(EventsRequest) {
  v.maybe("after", m.after), v.maybe("since", m.since), v.maybe("follow", m.follow);
  v.maybe("services", m.services);
}
CCTL_DESCRIBE(CoresRequest) { v.maybe("service", m.service); }
CCTL_DESCRIBE(Core) {
  v("service", m.service), v("index", m.index), v("name", m.name), v("size", m.size), v("at", m.at);
  v.maybe("pid", m.pid), v.maybe("version", m.version), v.maybe("release_digest", m.release_digest);
  v.maybe("executable", m.executable), v.maybe("signal", m.signal);
  v.maybe("truncated", m.truncated), v.maybe("full_size", m.full_size);
  v.maybe("is_report", m.is_report);
}
CCTL_DESCRIBE(CoreReadRequest) { v("instance", m.instance), v("name", m.name); }
CCTL_DESCRIBE(DoctorRequest) {}
CCTL_DESCRIBE(TcpListener) { v("address", m.address), v("port", m.port); }
CCTL_DESCRIBE(InstanceExam) {
  v("service", m.service), v("index", m.index), v.maybe("replaced_files", m.replaced_files);
  v.maybe("ipc_user", m.ipc_user), v.maybe("memory_limit", m.memory_limit);
  v.maybe("swapped", m.swapped);
}
CCTL_DESCRIBE(DoctorReply) {
  v.maybe("core_collector", m.core_collector), v.maybe("collector_limit", m.collector_limit);
  v.maybe("has_fapolicyd", m.has_fapolicyd), v.maybe("instances", m.instances);
  v.maybe("lacks_restic", m.lacks_restic), v.maybe("repairs", m.repairs);
  v("now", m.now), v.maybe("listeners", m.listeners), v.maybe("boot_hook", m.boot_hook);
  v.maybe("boot_hook_problem", m.boot_hook_problem), v.maybe("core_pattern", m.core_pattern);
  v.maybe("core_uses_pid", m.core_uses_pid), v.maybe("local_port_low", m.local_port_low);
  v.maybe("local_port_high", m.local_port_high);
  v.maybe("local_ports_reserved", m.local_ports_reserved), v.maybe("disk_total", m.disk_total);
  v.maybe("disk_free", m.disk_free), v.maybe("inodes_total", m.inodes_total);
  v.maybe("inodes_free", m.inodes_free), v.maybe("nofile_hard", m.nofile_hard);
  v.maybe("core_hard", m.core_hard), v.maybe("hard_limits", m.hard_limits);
  v.maybe("core_directory_missing", m.core_directory_missing);
  v.maybe("cgroup", m.cgroup), v.maybe("cgroup_problem", m.cgroup_problem);
  v.maybe("registry_problem", m.registry_problem), v.maybe("problems", m.problems);
  v.maybe("disks", m.disks);
  v.maybe("guarded_ports", m.guarded_ports);
}
CCTL_DESCRIBE(ConnectionsRequest) {
  v.maybe("queued", m.counts_queued);
  v.maybe("service", m.service), v.maybe("index", m.index), v.maybe("generation", m.generation);
  v.maybe("to", m.to), v("most", m.most);
}
CCTL_DESCRIBE(TcpConnection) {
  v.maybe("service", m.service), v.maybe("index", m.index), v.maybe("generation", m.generation);
  v.maybe("port", m.port), v("local", m.local), v("peer", m.peer), v("state", m.state);
  v.maybe("pid", m.pid), v.maybe("command", m.command);
}
CCTL_DESCRIBE(ConnectionsReply) {
  v("total", m.total), v.maybe("queued", m.queued), v.maybe("unanswered", m.unanswered);
}
CCTL_DESCRIBE(PortsRequest) { v("ports", m.ports), v.maybe("udp", m.udp); }
CCTL_DESCRIBE(PortsReply) { v.maybe("taken", m.taken); }
CCTL_DESCRIBE(ReachRequest) {
  v("address", m.address), v("ports", m.ports), v.maybe("host", m.host), v.maybe("path", m.path);
}
CCTL_DESCRIBE(ReachReply) { v.maybe("answering", m.answering), v.maybe("status", m.status); }
CCTL_DESCRIBE(Hook) { v("on", m.on), v("argv", m.argv); }
CCTL_DESCRIBE(HooksRequest) { v("hooks", m.hooks), v.maybe("by", m.by); }
CCTL_DESCRIBE(View) {
  v("kind", m.kind), v("path", m.path), v.maybe("services", m.services);
  v.maybe("port", m.port), v.maybe("name", m.name), v.maybe("servers", m.servers);
  v.maybe("labels", m.labels), v.maybe("reload", m.reload);
}
CCTL_DESCRIBE(ViewsRequest) { v("views", m.views), v.maybe("by", m.by); }
CCTL_DESCRIBE(SettingsRequest) {}
CCTL_DESCRIBE(SettingsReply) {
  v("hooks", m.hooks), v("views", m.views), v.maybe("view_problems", m.view_problems);
  v.maybe("views_busy", m.views_busy);
}
CCTL_DESCRIBE(StaleViewsRequest) { v("service", m.service); }
CCTL_DESCRIBE(StaleViewsReply) {
  v.maybe("stale", m.stale), v.maybe("broken", m.broken), v.maybe("busy", m.busy);
}
CCTL_DESCRIBE(NamedService) {
  v("service", m.service), v("revision", m.revision), v("endpoints", m.endpoints);
}
CCTL_DESCRIBE(NamesPushRequest) { v("services", m.services); }
CCTL_DESCRIBE(NamesReply) { v("generation", m.generation), v("services", m.services); }
CCTL_DESCRIBE(NamesRequest) {
  v.maybe("service", m.service), v.maybe("revisions", m.revisions), v.maybe("intact", m.intact);
}
CCTL_DESCRIBE(ShutdownRequest) {
  v.maybe("stop_services", m.stop_services), v.maybe("replace", m.replace), v("caller", m.caller);
}
CCTL_DESCRIBE(Empty) {}

}  // namespace cctl::protocol

// After every describe(), so that each is found when these are instantiated.
namespace cctl::protocol {

// An optional that `maybe` left out reads back as empty.
static_assert(std::optional<int>{} == std::optional<int>{std::nullopt});

template <typename T>
Json encode(const T& message) {
  return Json::parse(encodeFields(message));
}

template <typename T>
Result<T> decode(const Json& json) {
  return decodeFields<T>(json);
}

template <typename T>
std::string encodeRequest(const T& request) {
  FieldWriter writer;
  writer("op", std::string(opOf<T>()));
  describe(writer, request);
  return writer.take();
}

template <typename T>
std::string encodeReply(const T& reply) {
  return encodeFields(reply);
}

std::string encodeError(const Error& error) {
  Json fields{{"code", codeName(error.code)}, {"message", error.message}};
  if (error.cause == Cause::kSshLoginFailed) fields["cause"] = "login";
  return dumpJson(Json{{"error", fields}});
}

static std::optional<Error> errorIn(const Json& json) {
  if (!json.is_object()) return std::nullopt;
  const auto error = json.find("error");
  if (error == json.end() || !error->is_object()) return std::nullopt;
  const auto text = [&](const char* key) {
    const auto found = error->find(key);
    return found != error->end() && found->is_string() ? found->get<std::string>()
                                                       : std::string("?");
  };
  return Error{codeFromName(text("code")), text("message"),
               text("cause") == "login" ? Cause::kSshLoginFailed : Cause::kUnspecified};
}

template <typename T>
Result<T> decodeReply(std::string_view payload) {
  CCTL_TRY(const Json json, parseJson(payload));
  if (auto error = errorIn(json)) return fail(std::move(*error));
  return decodeFields<T>(json);
}

#define CCTL_VALUE(Type)                         \
  template Json encode(const Type&);             \
  template Result<Type> decode(const Json&);     \
  template std::string encodeReply(const Type&); \
  template Result<Type> decodeReply(std::string_view);

#define CCTL_REQUEST(Type, name, effect)     \
  CCTL_DEFINE_OP(Type, name, effect)         \
  template Json encode(const Type&);         \
  template Result<Type> decode(const Json&); \
  template std::string encodeRequest(const Type&);

CCTL_REQUEST(HelloRequest, "hello", kNone)
CCTL_REQUEST(PushRequest, "push", kNewWork)
CCTL_REQUEST(ReleasesRequest, "releases", kNone)
CCTL_REQUEST(VerifyRequest, "verify", kNone)
CCTL_REQUEST(ReleaseShowRequest, "release-show", kNone)
CCTL_REQUEST(ReleaseReadRequest, "release-read", kNone)
CCTL_REQUEST(SignaturesRequest, "signatures-put", kNewWork)
CCTL_REQUEST(PruneRequest, "prune", kNewWork)
CCTL_REQUEST(SpecPutRequest, "spec-put", kNewWork)
CCTL_REQUEST(SpecGetRequest, "spec-get", kNone)
CCTL_REQUEST(AllocateRequest, "allocate", kNewWork)
CCTL_REQUEST(PrepareRequest, "prepare", kNewWork)
CCTL_REQUEST(GenerationRequest, "generation", kNone)
CCTL_REQUEST(StartRequest, "start", kNewWork)
CCTL_REQUEST(StopRequest, "stop", kChange)
CCTL_REQUEST(RestartRequest, "restart", kNewWork)
CCTL_REQUEST(SignalRequest, "signal", kChange)
CCTL_REQUEST(ReconfigureRequest, "reconfigure", kNewWork)
CCTL_REQUEST(ForgetRequest, "forget", kChange)
CCTL_REQUEST(FenceRequest, "fence", kChange)
CCTL_REQUEST(StatusRequest, "status", kNone)
CCTL_REQUEST(LogsRequest, "logs", kNone)
CCTL_REQUEST(EventsRequest, "events", kNone)
CCTL_REQUEST(CoresRequest, "cores", kNone)
CCTL_REQUEST(CoreReadRequest, "core-fetch", kNone)
CCTL_REQUEST(DoctorRequest, "doctor", kNone)
CCTL_REQUEST(ConnectionsRequest, "connections", kNone)
CCTL_REQUEST(PortsRequest, "ports", kNone)
CCTL_REQUEST(ReachRequest, "reach", kNone)
CCTL_REQUEST(HooksRequest, "hooks", kNewWork)
CCTL_REQUEST(ViewsRequest, "views", kNewWork)
CCTL_REQUEST(SettingsRequest, "settings", kNone)
CCTL_REQUEST(StaleViewsRequest, "stale-views", kNone)
CCTL_REQUEST(AcceptorRequest, "acceptor", kNone)
CCTL_REQUEST(NamesPushRequest, "names-push", kChange)
CCTL_REQUEST(NamesRequest, "names", kNone)
CCTL_REQUEST(ShutdownRequest, "shutdown", kNone)

CCTL_VALUE(Caller)
CCTL_VALUE(InstanceRef)
CCTL_VALUE(LogPosition)
CCTL_VALUE(LogsItem)
CCTL_VALUE(HelloReply)
CCTL_VALUE(ReleaseFile)
CCTL_VALUE(PushNeed)
CCTL_VALUE(PushReply)
CCTL_VALUE(InstalledRelease)
CCTL_VALUE(VerifyItem)
CCTL_VALUE(ReleaseContents)
CCTL_VALUE(PruneReply)
CCTL_VALUE(SpecText)
CCTL_VALUE(Probe)
CCTL_VALUE(RestartPolicy)
CCTL_VALUE(Link)
CCTL_VALUE(LinkStatus)
CCTL_VALUE(GenerationSpec)
CCTL_VALUE(AllocateReply)
CCTL_VALUE(StartReply)
CCTL_VALUE(StopReply)
CCTL_VALUE(ReconfigureReply)
CCTL_VALUE(ExitReport)
CCTL_VALUE(JobRun)
CCTL_VALUE(JobStatus)
CCTL_VALUE(InstanceStatus)
CCTL_VALUE(HostStatus)
CCTL_VALUE(Event)
CCTL_VALUE(Core)
CCTL_VALUE(DoctorReply)
CCTL_VALUE(TcpConnection)
CCTL_VALUE(ConnectionsReply)
CCTL_VALUE(PortsReply)
CCTL_VALUE(ReachReply)
CCTL_VALUE(SettingsReply)
CCTL_VALUE(StaleViewsReply)
CCTL_VALUE(AcceptorReply)
CCTL_VALUE(NamedService)
CCTL_VALUE(NamesReply)
CCTL_VALUE(Empty)

}  // namespace cctl::protocol

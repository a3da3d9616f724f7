#include "shim/platform/host_tree.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <csignal>
#include <set>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "protocol/generation_edits.h"
#include "shim/data/lasting_files.h"
#include "shim/os/child.h"
#include "shim/os/connections.h"
#include "shim/os/listener_owner.h"
#include "shim/os/netlink.h"
#include "shim/os/oom_kill.h"
#include "shim/os/proc.h"
#include "shim/os/signal_state.h"
#include "shim/os/work_meter.h"
#include "shim/platform/generation_output.h"
#include "shim/platform/memory_kills.h"
#include "shim/platform/tree_members.h"
#include "shim/prepare/host_plans.h"
#include "shim/releases/generation_files.h"
#include "shim/storage/home.h"
#include "shim/supervise/collected_cores.h"
#include "shim/supervise/crash_files.h"

namespace cctl::shim {
namespace {

using protocol::EventKind;
using protocol::ExitReport;

constexpr Millis kExitPoll{50};  // where nothing reports the exit
constexpr Millis kKilledPoll{5};
constexpr Millis kGracePoll{20};
constexpr Millis kFirstDirPoll{50};
constexpr Millis kLongestDirPoll{2'000};
constexpr int kMostExitLogChecks = 40;  // a live anchor logs an exit at once

// linux/pidfd.h of Linux 6.15, which older headers lack.
struct PidfdInfo {
  uint64_t mask = 0;
  uint64_t cgroupid = 0;
  uint32_t pids[3] = {};
  uint32_t ids[8] = {};
  int32_t exit_code = 0;
};
constexpr uint64_t kPidfdInfoExit = 1u << 3;

// The wait status of another process's child. /proc has it for a zombie, and newer kernels keep it
// with the descriptor.
std::optional<int> foreignStatus(const MainProcess& main) {
  const auto stat = readProcStat(main.pid);
  if (stat && stat->start_ticks == main.start_ticks && stat->dead()) return stat->exit_code;
  PidfdInfo info;
  info.mask = kPidfdInfoExit;
  if (!main.pidfd || ::ioctl(main.pidfd.get(), _IOWR(0xFF, 11, PidfdInfo), &info) != 0 ||
      (info.mask & kPidfdInfoExit) == 0)
    return std::nullopt;
  return info.exit_code;
}

// By default, these save for the first time after an hour, or when they stop.
bool isKeyStore(int pid) {
  const std::string name = readFile(fmt::format("/proc/{}/comm", pid)).value_or("");
  return name == "redis-server\n" || name == "valkey-server\n";
}

uint64_t pagesToBytes(uint64_t pages) {
  return pages * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

class HostTree final : public ProcessTree {
 public:
  HostTree(Host& host, const protocol::GenerationSpec& spec, std::shared_ptr<LogFile> log,
           EventSink sink)
      : host_(host),
        spec_(spec),
        sink_(std::move(sink)),
        output_(host, spec, std::move(log)),
        members_(host, id(), hasCgroup(), main_) {}

  void start(Purpose purpose, const std::vector<std::string>& arguments) override {
    auto process = launch(purpose, arguments);
    if (process) return sink_(on::Spawned{std::move(*process)});
    const Error& error = process.error();
    sink_(on::StartFailed{
        (purpose == Purpose::kPreStart ? error.context("pre_start") : error).message});
  }

  std::optional<on::Adopted> adopt(const ProcessRecord& process) override {
    Fd handle = openPidfd(process.pid);
    const uint64_t now = ticksNow();
    const auto stat =
        aliveProcess(process.pid, process.start_ticks);  // now that the descriptor pins it
    if (!stat) return std::nullopt;
    track(process);
    main_.session = stat->session;
    main_.pidfd = std::move(handle);
    main_.own_child = isChild(main_.pid);
    main_.under_anchor = main_.own_child || stat->parent == host_.anchor;
    main_.seen_ticks = now;
    output_.takeOver(process);
    endHurry(main_.pid);
    host_.storage.adopt(spec_);
    watchExit(!main_.under_anchor);
    for (size_t i = 0; i < spec_.sockets.size() && !process.pre_start && !spec_.schedule; ++i)
      host_.sockets.recoverFrom({id().ref, spec_.sockets[i]}, spec_.ports.at(spec_.sockets[i]),
                                main_.pidfd.get(), 3 + static_cast<int>(i));
    on::Adopted adopted{process, ticksToMillis(now - std::min(now, process.start_ticks))};
    output_.recordPipes(adopted.process);
    return adopted;
  }

  ProcessExit clearMissed(const ProcessRecord& process, bool is_newest) override {
    track(process);
    if (is_newest) output_.takeOver(process);
    killRemaining();
    ProcessExit exit = collectExit();
    reap();
    return exit;
  }

  // From here on the process is supervised like an adopted one.
  std::optional<uint64_t> followMain(int pid) override {
    Fd handle = openPidfd(pid);
    const auto stat = readProcStat(pid);
    if (!stat || !members_.contains(pid) || (run_.first_main && pid == run_.first_main->pid()))
      return std::nullopt;
    run_.watch.reset();
    if (main_.own_child)
      run_.first_main = std::make_unique<Child>(host_.loop, main_.pid, std::move(main_.pidfd));
    main_ = {.pid = pid,
             .start_ticks = stat->start_ticks,
             .session = stat->session,
             .pidfd = std::move(handle),
             .under_anchor = main_.under_anchor,
             .seen_ticks = ticksNow()};
    watchExit(true);  // its parent may be a process of the service
    return main_.start_ticks;
  }

  bool signalMain(int signal) override {
    noteWorkingDir();
    std::ignore = members_.all();  // now, while their parents live
    return main_.pid > 0 && signalProcess(main_.pidfd, main_.pid, signal);
  }
  void signalAll(int signal) override {
    if (main_.pid == 0) return;
    std::ignore = members_.all();  // now, while their parents live
    members_.signalMainGroup(signal);
  }

  SignalState signalState() const override {
    if (main_.pid == 0) return {};
    const bool is_alive = aliveProcess(main_.pid, main_.start_ticks).has_value();
    return {.handles_stop_signal = !is_alive || handlesSignal(main_.pid, spec_.stop_signal),
            .main_dumps_core = is_alive && isDumpingCore(main_.pid),
            .any_dumps_core = std::ranges::any_of(members_.all(), isDumpingCore)};
  }

  bool catchesStopSignal() const override {
    return std::ranges::any_of(members_.all(),
                               [this](int pid) { return defersSignal(pid, spec_.stop_signal); });
  }

  bool hasWorked() override { return run_.work.haveWorked(members_.all(), spec_.stateful); }

  bool hasLastingFiles() const override {
    const protocol::InstanceRef owner = spec_.dataOwner();
    moveHomeIntoData(host_.root, owner);
    const auto files = findLastingFiles(paths::dataDir(host_.root, owner.service, owner.index),
                                        {"."}, {}, Debris::kIgnored);
    return !files || !files->empty();
  }

  bool savesAtStop() override {
    if (!run_.saves_at_stop) run_.saves_at_stop = std::ranges::any_of(members_.all(), isKeyStore);
    return *run_.saves_at_stop;
  }

  void followSettings() override { output_.applyLimits(); }
  void setPrintsStacks(bool prints) override { output_.setSkipsOutput(prints); }

  Jvms jvms() const override {
    return aliveProcess(main_.pid, main_.start_ticks) ? Jvms::of(members_.all()) : Jvms();
  }

  void clear(const act::Clear& how) override {
    const auto again = [this, how] { clear(how); };
    if (how.signal != SIGKILL && signalRemaining(how))
      run_.poll = host_.loop.after(kGracePoll, again);
    else if ((awaitsExitLog() && ++run_.exit_log_checks < kMostExitLogChecks) || killRemaining())
      run_.poll = host_.loop.after(kKilledPoll, again);
    else
      sink_(on::Exited{collectExit()});
  }

  void abandon() override {
    killRemaining();
    sink_(on::Exited{collectExit()});
  }

  // If the supervisor dies before the journal has the exit, the anchor inherits the zombie.
  void reap() override {
    if (main_.own_child) host_.loop.atTurnEnd([pid = main_.pid] { reapChild(pid); });
    run_ = {};
    main_ = {};
    releaseSandboxSoon();
  }

  void close() override {
    output_.close();
    if (hasCgroup()) host_.cgroups.remove(id().name());
  }

  void flushOutput() override { output_.flush(); }

  Result<CommandStarter> planInside(Purpose purpose,
                                    const std::vector<std::string>& argv) override {
    CCTL_TRY(Launch plan,
             planOnHost(host_, spec_, {.purpose = purpose, .argv = argv, .main_pid = main_.pid}));
    return
        [&host = host_, plan = std::move(plan)](std::optional<Millis> timeout, Command::Done done) {
          return startCommand(host.loop, host.launcher(), plan, timeout, std::move(done));
        };
  }

  // Outside the session, the uid must match too, because any user can imitate a tag.
  bool contains(const Sender& sender) const override {
    if (main_.pid == 0) return false;
    if (sender.pid == main_.pid || sender.session == main_.session) return true;
    const auto uid = sender.tag == members_.tag() ? realUidOf(sender.pid) : std::nullopt;
    return uid && uid == realUidOf(main_.pid);
  }

  bool hasForeignListener(int port) const override {
    return ownerOfListener(port) != ListenerOwner::kInstance;
  }

  // If the kernel's table cannot be read, nothing speaks against the program.
  Listening listening() const override {
    const auto open =
        openSocketTable().and_then([](const Fd& table) { return listeningPorts(table, ""); });
    if (!open) return {};
    std::vector<std::string> silent;
    std::string doubt;
    for (const auto& [name, port] : spec_.ports) {
      if (std::ranges::contains(spec_.udp_ports, name) ||
          std::ranges::contains(spec_.sockets, name))
        continue;
      const auto owner = open->contains(port) ? std::optional(ownerOfListener(port)) : std::nullopt;
      if (owner == ListenerOwner::kInstance) return {};
      if (owner == ListenerOwner::kUnknown)
        doubt = fmt::format(
            "counts as ready, although the listener on port {} ({}) is none of its own processes",
            name, port);
      silent.push_back(fmt::format("{} ({})", name, port));
    }
    if (!doubt.empty()) return {.doubt = doubt};
    return {.why_not = fmt::format(
                "it does not listen on port {}; if it never does, set `health: {{ready: off}}`",
                fmt::join(silent, " or "))};
  }

  Taker takerOf(const protocol::Probe& probe, const std::string& client_address,
                int client_port) const override {
    std::vector<int> others;
    for (const GenerationRecord& one : host_.state.find(id().ref)->generations)
      if (one.generation != spec_.generation && one.process) others.append_range(processesOf(one));
    // A TCP connection succeeds before anybody accepts it, but a request does not.
    if (others.empty() && probe.kind != protocol::ProbeKind::kTcp) return Taker::kService;
    const auto pid = acceptorOf(client_address, client_port, spec_.ports.at(probe.port), others);
    if (!pid) return Taker::kNobodyYet;
    return *pid == 0 ? Taker::kService : Taker::kAnother;
  }

  std::optional<WallTime> lastKillForMemory() const override { return memory_kills_.last(); }
  int programPid() const override { return main_.pid; }
  std::vector<int> processes() const override { return members_.all(); }
  uint64_t residentBytes() const override { return residentBytesOf(processes()); }

  void addUsage(protocol::InstanceStatus& status) const override {
    if (aliveProcess(main_.pid, main_.start_ticks)) addUsageOf(processes(), status);
  }

 private:
  // From a start or an adoption until the reap.
  struct Run {
    WallTime started{};
    std::unique_ptr<Child> first_main;  // after MAINPID has named another
    Watch watch;
    Timer poll;
    Timer dir_poll;
    std::string working_dir;                       // of the main process, when it was last seen
    std::set<std::pair<int, uint64_t>> signalled;  // one by one: PID and start time
    WorkMeter work;
    std::optional<bool> saves_at_stop;
    int exit_log_checks = 0;
    bool left_processes = false;
  };

  GenerationId id() const { return GenerationId::of(spec_); }
  bool hasCgroup() const { return spec_.limit_memory || spec_.limit_cpu; }

  ListenerOwner ownerOfListener(int port) const {
    return listenerOwnerOf(port, main_.pid, [this] { return members_.all(); });
  }

  // Of another generation of this instance.
  std::vector<int> processesOf(const GenerationRecord& other) const {
    const MainProcess main{.pid = other.process->pid,
                           .start_ticks = other.process->start_ticks,
                           .under_anchor = main_.under_anchor};
    return TreeMembers(host_, {id().ref, other.generation}, /*has_cgroup=*/false, main).all();
  }

  void track(const ProcessRecord& process) {
    main_ = {.pid = process.pid, .start_ticks = process.start_ticks};
    run_.started = process.started;
    memory_kills_.begin();
  }

  // A sandbox keeps disks in use, so only a start in this turn gets it.
  void releaseSandboxSoon() {
    sandbox_release_ = host_.loop.after(Millis(0), [this] { sandbox_ = {}; });
  }

  // Before each process, because pre_start may have changed the files.
  void restoreConfigFiles() {
    if (spec_.pre_start) std::ignore = restoreFiles(host_.root, spec_);
    const auto rewritten = restoreConfig(host_.root, spec_);
    if (!rewritten) return sink_(on::Note{EventKind::kLost, rewritten.error().message});
    if (rewritten->empty()) return;
    sink_(on::Note{EventKind::kLost, fmt::format("not as it was generated, and rewritten: {}",
                                                 fmt::join(*rewritten, ", "))});
  }

  Result<ProcessRecord> launch(Purpose purpose, const std::vector<std::string>& arguments) {
    restoreConfigFiles();
    auto argv = purpose == Purpose::kPreStart ? spec_.pre_start->argv : spec_.argv;
    argv.append_range(arguments);
    CCTL_TRY(const Launch plan, planOnHost(host_, spec_, {purpose, argv}));
    if (!plan.release_file && !spec_.no_release && !spec_.container)
      sink_(on::Note{EventKind::kStart, plan.path + " is not part of the release: unverified"});
    if (plan.user && !plan.user->warning.empty())
      sink_(on::Note{EventKind::kStart,
                     fmt::format("user {} gets only its groups from /etc/group: {}",
                                 plan.user->name, plan.user->warning)});
    CCTL_TRY(Streams streams, output_.open());
    for (const std::string& name : plan.sockets) {
      CCTL_TRY(const int socket, host_.sockets.listen({id().ref, name}, spec_.ports.at(name)));
      streams.passed.push_back(socket);
    }
    run_.started = host_.loop.clock().wall();
    memory_kills_.begin();
    PidSlot* slot = host_.survivors.slot(id().name());
    releaseSandboxSoon();  // unless the start succeeds
    CCTL_TRY(Launched launched,
             host_.launcher().start(plan, streams, slot ? &slot->pid : nullptr, &sandbox_));
    sandbox_release_.reset();
    Spawned& child = launched.process;
    host_.loop.atTurnEnd([pid = child.pid] { endHurry(pid); });
    main_ = {.pid = child.pid,
             .start_ticks = child.start_ticks,
             .session = child.pid,
             .pidfd = std::move(child.pidfd),
             .own_child = true,
             .under_anchor = true};
    watchExit(false);
    ProcessRecord process{main_.pid, main_.start_ticks, run_.started};
    process.not_limited = std::move(launched.not_limited);
    if (std::string why = spec_.leavesCores() ? whyNoCore(readCorePattern(), plan) : "";
        !why.empty())
      process.not_limited.push_back(std::move(why));
    output_.recordPipes(process);
    return process;
  }

  // A program may change its directory, and /proc no longer shows that once it has crashed.
  void followWorkingDir(Millis delay) {
    run_.dir_poll = host_.loop.after(delay, [this, delay] {
      noteWorkingDir();
      followWorkingDir(std::min(delay * 2, kLongestDirPoll));
    });
  }

  void noteWorkingDir() {
    std::array<char, PATH_MAX> path{};
    if (spec_.leavesCores() && ::readlink(fmt::format("/proc/{}/cwd", main_.pid).c_str(),
                                          path.data(), path.size() - 1) > 0)
      run_.working_dir = path.data();
  }

  // Without a pidfd, SIGCHLD reports only the children of the supervisor and of the anchor.
  void watchExit(bool has_other_parent) {
    if (spec_.leavesCores()) followWorkingDir(kFirstDirPoll);
    const auto on_event = [this](uint32_t) { checkExit(); };
    if (main_.pidfd) run_.watch = host_.loop.watch(main_.pidfd.get(), EPOLLIN, on_event);
    if (run_.watch) return;
    run_.watch = host_.loop.watchChildren(on_event);
    if (has_other_parent) pollExit();
  }

  void pollExit() {
    run_.poll = host_.loop.after(kExitPoll, [this] {
      pollExit();
      checkExit();
    });
  }

  void checkExit() {
    if (main_.own_child ? !peekExit(main_.pid)
                        : aliveProcess(main_.pid, main_.start_ticks).has_value())
      return;
    run_.watch.reset();
    run_.poll.reset();
    run_.dir_poll.reset();
    sink_(on::MainEnded{});
  }

  std::vector<int> remaining() const {
    std::vector<int> pids = members_.remaining();
    if (run_.first_main && run_.first_main->pid() != 0) pids.push_back(run_.first_main->pid());
    return pids;
  }

  // Each process gets the signal once. One that was started since the first signal may be part of
  // an orderly shutdown, so it gets it only when its parent has ended. False if none remains.
  bool signalRemaining(const act::Clear& how) {
    const std::vector<int> left = remaining();
    const bool is_first = run_.signalled.empty();
    std::vector<int> due;
    for (const int pid : left) {
      const auto stat = readProcStat(pid);
      if (!stat || (stat->group == main_.pid && how.group_has_it)) continue;
      const bool is_orphan = std::ranges::count(left, stat->parent) == 0;
      if ((is_first || is_orphan) && run_.signalled.emplace(pid, stat->start_ticks).second)
        due.push_back(pid);
    }
    members_.signal(due, how.signal);
    return !left.empty();
  }

  // False if none remains.
  bool killRemaining() {
    const std::vector<int> left = remaining();
    run_.left_processes = run_.left_processes || std::ranges::any_of(left, [this](int pid) {
                            return members_.contains(pid);
                          });
    if (main_.own_child) signalOwnGroup(main_.pid, SIGKILL);
    members_.signal(left, SIGKILL);
    return !left.empty();
  }

  // /proc shows 0 for a zombie whose status may not be read (proc(5), field 52). The anchor logs
  // the real one before it reaps.
  bool awaitsExitLog() const {
    if (main_.own_child || !main_.under_anchor || host_.exits.find(main_.pid, main_.start_ticks))
      return false;
    const auto stat = readProcStat(main_.pid);
    return stat && stat->start_ticks == main_.start_ticks && stat->exit_code == 0;
  }

  ExitReport readStatus() const {
    if (auto own = main_.own_child ? peekExit(main_.pid) : std::nullopt) return std::move(*own);
    ExitReport report;
    // The zombie comes first, because the anchor may log and reap it between the two readings.
    const std::optional<int> of_zombie = foreignStatus(main_);
    const auto logged = host_.exits.find(main_.pid, main_.start_ticks);
    if (const auto status = logged ? logged->status : of_zombie) setWaitStatus(*status, report);
    if (!logged) return report;
    report.cpu_user = Millis(logged->cpu_user_ms);
    report.cpu_system = Millis(logged->cpu_system_ms);
    report.max_rss = logged->max_rss;
    return report;
  }

  // A restart waits for the search only if it empties a directory that may have the report.
  void findCrashReport(const CrashedProcess& process) {
    const auto search = [&host = host_, process] {
      collectCrashReport(host.root, process, &host.loop);
    };
    if (protocol::usesTmpDir(spec_)) return search();
    host_.loop.atTurnEnd(search);
  }

  ProcessExit collectExit() {
    ProcessExit exit{
        .report = readStatus(), .left_processes = run_.left_processes, .adopted = !main_.own_child};
    ExitReport& report = exit.report;
    report.last_lines = output_.drain();
    // A shell or an init passes its child's signal on as an exit status.
    const bool by_sigkill = report.signal == SIGKILL || report.exit_status == 128 + SIGKILL;
    report.out_of_memory = memory_kills_.end(by_sigkill) ||
                           (by_sigkill && host_.oom_log.hasKilled(main_.pid, main_.start_ticks));
    if (report.exit_status == 0) return exit;
    CrashedProcess process{.ref = id().ref,
                           .version = spec_.version,
                           .pid = main_.pid,
                           .signal = report.signal.value_or(0),
                           .started = run_.started,
                           .ended = host_.loop.clock().wall(),
                           .working_dirs = {startDirOf(host_.root, spec_)}};
    if (!run_.working_dir.empty()) process.working_dirs.insert(run_.working_dir);
    if (!spec_.container) findCrashReport(process);
    // The kernel may not report a dump that it could not finish.
    if (report.core || !exit.hasStatus() ||
        (report.signal && report.signal != SIGKILL && spec_.leavesCores()))
      report.core_file = collectCore(host_.root, readCorePattern(), process, &host_.loop);
    report.core = report.core || !report.core_file.empty();
    if (spec_.leavesCores() && (report.core || !exit.hasStatus())) {
      process.start_ticks = main_.start_ticks;
      process.core_limit = *spec_.limit_core;
      if (const int worker = startCopyFromCollector(host_.root, readCorePattern(), process);
          worker > 0) {
        const Child reaped_later(host_.loop, worker, Fd());
      }
    }
    return exit;
  }

  Host& host_;
  const protocol::GenerationSpec& spec_;
  const EventSink sink_;
  GenerationOutput output_;
  MainProcess main_;
  const TreeMembers members_;
  MemoryKills memory_kills_{host_, spec_};
  KeptSandbox sandbox_;
  Timer sandbox_release_;
  Run run_;  // watches the descriptor in main_
};

}  // namespace

uint64_t residentBytesOf(const std::vector<int>& pids) {
  return pagesToBytes(treeUsage(pids).rss_pages);
}

void addUsageOf(const std::vector<int>& pids, protocol::InstanceStatus& status) {
  const auto stat = pids.empty() ? std::nullopt : readProcStat(pids.front());
  if (!stat) return;
  const int pid = pids.front();
  status.rss = pagesToBytes(stat->rss_pages);
  status.cpu = ticksToMillis(stat->user_ticks + stat->system_ticks);
  const TreeUsage tree = treeUsage(pids);
  status.processes = tree.processes;
  status.total_rss = pagesToBytes(tree.rss_pages);
  status.total_cpu = ticksToMillis(tree.ticks);
  status.threads = stat->threads;
  status.fds = countFds(pid);
  const IoFigures io = ioFigures(pid);
  status.io_read = io.read;
  status.io_written = io.written;
}

std::unique_ptr<ProcessTree> makeHostTree(Host& host, const protocol::GenerationSpec& spec,
                                          std::shared_ptr<LogFile> log, EventSink sink) {
  return std::make_unique<HostTree>(host, spec, std::move(log), std::move(sink));
}

}  // namespace cctl::shim

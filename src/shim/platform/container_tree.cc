#include "shim/platform/container_tree.h"

#include <sys/socket.h>
#include <sys/stat.h>

#include <csignal>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/render/links.h"
#include "protocol/generation_spec.h"
#include "shim/container/layer_note.h"
#include "shim/container/layout.h"
#include "shim/container/network.h"
#include "shim/container/port_filter.h"
#include "shim/container/processes.h"
#include "shim/os/descendants.h"
#include "shim/os/file_time.h"
#include "shim/os/netlink.h"
#include "shim/os/signal_state.h"
#include "shim/platform/host_tree.h"
#include "shim/prepare/container_plan.h"

namespace cctl::shim {
namespace {

constexpr Millis kLeastProgramAge{250};
constexpr Millis kLeastAgeForProbe{1'000};

std::set<int> portsOpenAt(const Result<Fd>& table, const char* address) {
  return table ? listeningPorts(*table, address).value_or(std::set<int>()) : std::set<int>();
}

class ContainerTree final : public ProcessTree {
 public:
  ContainerTree(Host& host, const protocol::GenerationSpec& spec,
                std::unique_ptr<ProcessTree> holder, EventSink sink)
      : host_(host), spec_(spec), holder_(std::move(holder)), sink_(std::move(sink)) {}

  void start(Purpose purpose, const std::vector<std::string>& arguments) override {
    holder_->start(purpose, arguments);
  }
  std::optional<on::Adopted> adopt(const ProcessRecord& process) override {
    // An older shim has left no note.
    const std::string name = containerNameOf(process.pid);
    const std::string dir = paths::join(paths::containersDir(host_.root), name);
    if (!name.empty() && !spec_.container->discards_data && !readLayerNote(dir))
      std::ignore = writeLayerNote(dir, encodeLayerNote(layerNoteOf(spec_, process.started)));
    return holder_->adopt(process);
  }
  ProcessExit clearMissed(const ProcessRecord& process, bool is_newest) override {
    return holder_->clearMissed(process, is_newest);
  }
  void clear(const act::Clear& how) override { holder_->clear(how); }
  void abandon() override { holder_->abandon(); }
  void reap() override { holder_->reap(); }
  void setPrintsStacks(bool prints) override { holder_->setPrintsStacks(prints); }
  void flushOutput() override { holder_->flushOutput(); }
  Result<CommandStarter> planInside(Purpose purpose,
                                    const std::vector<std::string>& argv) override {
    return holder_->planInside(purpose, argv);
  }

  void close() override {
    holder_->close();
    host_.cgroups.removeEverywhere(GenerationId::of(spec_).name());
  }

  // A container has neither the notify socket nor passed ones.
  std::optional<uint64_t> followMain(int /*pid*/) override { return std::nullopt; }
  bool contains(const Sender& /*sender*/) const override { return false; }
  Taker takerOf(const protocol::Probe& /*probe*/, const std::string& /*client_address*/,
                int /*client_port*/) const override {
    return Taker::kService;
  }

  // The holder cannot pass SIGSTOP on.
  bool signalMain(int signal) override {
    if (signal != SIGSTOP) return holder_->signalMain(signal);
    const int program = containerProgramOf(holderPid());
    const Fd handle = openPidfd(program);
    return program != 0 && program == programPid() && signalProcess(handle, program, signal);
  }

  void signalAll(int signal) override {
    if (signal == SIGKILL && spec_.stop_signal != SIGKILL && !spec_.container->init &&
        !spec_.container->auto_init)
      sink_(
          on::Note{protocol::EventKind::kStop,
                   "process 1 of a container ignores a signal that it has no handler for; if that "
                   "is the cause, set `init: true`"});
    if (signal == spec_.stop_signal && !spec_.container->has_stop_signal)
      signal = image().stop_signal;
    holder_->signalMain(signal);
  }

  bool catchesStopSignal() const override {
    return defersSignal(containerProgramOf(holderPid()),
                        spec_.container->has_stop_signal ? spec_.stop_signal : image().stop_signal);
  }

  bool hasWorked() override { return holder_->hasWorked(); }
  bool hasLastingFiles() const override { return holder_->hasLastingFiles(); }

  void followSettings() override {
    holder_->followSettings();
    refilterPorts(host_.root, spec_, holderPid());
  }

  Jvms jvms() const override {
    return Jvms::of(withDescendants({containerProgramOf(holderPid())}));
  }

  bool hasForeignListener(int port) const override { return holder_->hasForeignListener(port); }

  protocol::Probe readinessProbe(protocol::Probe probe) const override {
    if (probe.kind != protocol::ProbeKind::kNone) return probe;
    const ImageConfig config = image();
    probe.argv = config.health_check;
    if (probe.argv.empty()) return probe;
    probe.kind = protocol::ProbeKind::kExec;
    probe.timeout = config.check_periods.timeout;
    if (probe.repeats_by_default) probe.interval = config.check_periods.interval;
    return probe;
  }

  void aim(ProbeTarget& target) const override {
    // A command could create files as root that the entry point is about to create for its user.
    if (target.probe.kind == protocol::ProbeKind::kExec)
      target.why_early = [this, age = firstProbeAge()] { return whyNotUp(age); };
    const auto inside = spec_.container->inside_ports.find(target.probe.port);
    if (inside == spec_.container->inside_ports.end()) return;
    target.port = inside->second;
    target.addresses = {layout::kInnerAddress};
    target.open_socket = [holder = holderPid()](int family, int type) {
      return openInNetwork(runnerPath(holder, layout::kSideNetwork),
                           [&] { return Fd(::socket(family, type, 0)); })
          .value_or(Fd());
    };
  }

  // The images of databases first run a server without TCP, which passes an exec probe.
  std::string whyUnreachable() const override {
    return whyNotUp(spec_.ready.kind == protocol::ProbeKind::kNone ? kLeastProgramAge : Millis(0));
  }

  // The runner outlives supervisors, so it leaves its report in a file.
  std::string networkProblem() const override {
    return readFile(runnerPath(holderPid(), layout::kNetworkProblem)).value_or("");
  }

  int programPid() const override {
    const int program = containerProgramOf(holderPid());
    return program != 0 ? program : holderPid();
  }
  std::vector<int> processes() const override { return withDescendants({programPid()}); }
  uint64_t residentBytes() const override { return residentBytesOf(processes()); }
  std::optional<WallTime> lastKillForMemory() const override {
    return holder_->lastKillForMemory();
  }
  void addUsage(protocol::InstanceStatus& status) const override {
    addUsageOf(processes(), status);
  }

 private:
  int holderPid() const { return holder_->programPid(); }

  // Docker runs an image's check only after its first interval.
  Millis firstProbeAge() const {
    if (spec_.ready.kind != protocol::ProbeKind::kNone) return kLeastAgeForProbe;
    const ImageCheckPeriods periods = image().check_periods;
    return std::min(periods.interval, periods.start_interval);
  }

  // An open port shows that the entry point is done. Without one, the program must have this age.
  std::string whyNotUp(Millis age) const {
    if (containerProgramOf(holderPid()) == 0) return "the container has not started";
    std::map<std::string, int> ports = spec_.container->inside_ports;
    for (const std::string& name : spec_.udp_ports) ports.erase(name);
    for (const std::string& name : spec_.container->optional_ports) ports.erase(name);
    if (ports.empty()) return isYoungerThan(age) ? "it has only just started" : "";
    const std::set<int> inside =
        portsOpenAt(openInNetwork(runnerPath(holderPid(), layout::kInnerNetwork), openSocketTable),
                    layout::kInnerAddress);
    const std::set<int> published = portsOpenAt(openSocketTable(), kLinkHost);
    bool any = false;
    for (const auto& [name, port] : ports) {
      if (!inside.contains(port)) continue;
      if (!published.contains(spec_.ports.at(name)))
        return fmt::format("port {} is not published yet", name);
      any = true;
    }
    return any ? ""
               : fmt::format("nothing listens on 0.0.0.0:{} in the container",
                             ports.begin()->second);
  }

  // Setting its container up does not count.
  bool isYoungerThan(Millis age) const {
    struct stat info{};
    if (::stat(runnerPath(holderPid(), layout::kPidFile).c_str(), &info) != 0) return true;
    const WallTime started = wallTimeOf(info.st_mtim);
    return std::chrono::abs(host_.loop.clock().wall() - started) < age;
  }
  ImageConfig image() const { return imageOf(host_, spec_).value_or(ImageConfig()); }

  Host& host_;
  const protocol::GenerationSpec& spec_;
  const std::unique_ptr<ProcessTree> holder_;
  const EventSink sink_;
};

}  // namespace

std::unique_ptr<ProcessTree> makeContainerTree(Host& host, const protocol::GenerationSpec& spec,
                                               std::unique_ptr<ProcessTree> holder,
                                               EventSink sink) {
  return std::make_unique<ContainerTree>(host, spec, std::move(holder), std::move(sink));
}

}  // namespace cctl::shim

#include "shim/backup/scratch_instance.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <array>

#include "base/file.h"
#include "model/render/links.h"
#include "protocol/rendered_address.h"
#include "shim/backup/coverage.h"
#include "shim/backup/host_tools.h"
#include "shim/backup/load_check.h"
#include "shim/container/processes.h"
#include "shim/host.h"
#include "shim/launch/tool_plans.h"
#include "shim/os/netlink.h"
#include "shim/prepare/container_plan.h"
#include "shim/prepare/host_plans.h"
#include "shim/supervise/probe.h"

namespace cctl::shim {
namespace {

using protocol::GenerationSpec;

constexpr std::string_view kScratchNotifyName = "clusterctl-scratch";  // an abstract socket

Result<Fd> bindScratchNotify() {
  Fd socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  sockaddr_un address{AF_UNIX, {}};
  const size_t size = offsetof(sockaddr_un, sun_path) + 1 +
                      kScratchNotifyName.copy(&address.sun_path[1], kScratchNotifyName.size());
  if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address),
             static_cast<socklen_t>(size)) != 0)
    return failErrno(errno, "cannot bind a notify socket");
  return socket;
}

bool hasNotifiedReady(const Fd& socket) {
  std::array<char, 4096> text{};
  for (ssize_t got = 0; (got = ::recv(socket.get(), text.data(), text.size(), 0)) > 0;)
    if (std::string_view(text.data(), static_cast<size_t>(got)).contains("READY=1")) return true;
  return false;
}

// The sandbox is the container's private network.
Result<void> adaptContainer(const Host& host, GenerationSpec& spec) {
  CCTL_TRY(spec, withImageDefaults(host, spec));
  CCTL_TRY(const ImageConfig image, imageOf(host, spec));
  if (spec.ready.kind == protocol::ProbeKind::kNone && !image.health_check.empty()) {
    spec.ready.kind = protocol::ProbeKind::kExec;
    spec.ready.argv = image.health_check;
    spec.ready.timeout = image.check_periods.timeout;
  }
  spec.container->host_network = true;
  spec.links.clear();
  for (const auto& [name, port] : spec.container->inside_ports) spec.ports[name] = port;
  for (const std::string& name : spec.udp_ports) spec.container->inside_ports.erase(name);
  for (const std::string& name : spec.container->optional_ports)
    spec.container->inside_ports.erase(name);
  return {};
}

// The images of databases first run a server without TCP, which passes an exec probe.
std::string whyContainerIsEarly(const ContainerSettings& settings, int holder) {
  if (containerProgramOf(holder) == 0) return "the container has not started";
  const auto open =
      openSocketTable().and_then([](const Fd& table) { return listeningPorts(table, kLinkHost); });
  for (const auto& [name, port] : settings.inside_ports)
    if (open && open->contains(port)) return "";
  return settings.inside_ports.empty() ? "" : "none of its ports is open";
}

// Purpose::kCheck keeps it out of the live instance's control group.
Result<std::unique_ptr<BlockingProcess>> startInScratch(const Host& host,
                                                        const GenerationSpec& spec,
                                                        const char* name,
                                                        const Invocation& invocation) {
  CCTL_TRY(Launch launch, planOnHost(host, spec, invocation));
  launch.env["NOTIFY_SOCKET"] = fmt::format("@{}", kScratchNotifyName);
  launch.env.erase("WATCHDOG_USEC");
  CCTL_TRY(auto process, BlockingProcess::start(name, host.launcher(), launch, {}, spec.secrets));
  // If memory runs out, the kernel should end this copy first.
  if (const auto score = openFile(fmt::format("/proc/{}/oom_score_adj", process->pid()), O_WRONLY))
    std::ignore = writeAll(score->get(), "1000");
  return process;
}

Result<void> awaitScratchReady(const Host& host, const GenerationSpec& spec,
                               BlockingProcess& program, const Fd& notify) {
  EventLoop loop(host.loop.clock());
  ProbeTarget target;
  target.probe = spec.ready;
  if (spec.ports.contains(spec.ready.port)) target.port = spec.ports.at(spec.ready.port);
  target.addresses = {"127.0.0.1", "::1"};
  if (std::string address = protocol::renderedAddress(spec); !address.empty())
    target.addresses.push_back(std::move(address));
  target.attempt_timeout = spec.ready.timeout.value_or(target.attempt_timeout);
  target.command = [&](std::optional<Millis> timeout, Command::Done done) {
    return startCommand(loop, host.launcher(),
                        planOnHost(host, spec, {Purpose::kProbe, spec.ready.argv, program.pid()}),
                        timeout, std::move(done));
  };
  target.why_early = [&] {
    return spec.container ? whyContainerIsEarly(*spec.container, program.pid()) : "";
  };
  bool is_ready = false;
  const ReadinessProbe probe(loop, target, target.why_early, [&] { is_ready = true; });
  for (const Deadline end = Deadline::in(spec.start_timeout); !is_ready; loop.turn(Millis(50))) {
    if (hasNotifiedReady(notify) && spec.ready.kind == protocol::ProbeKind::kNotify) break;
    if (program.endsWithin(Millis(0)))
      return fail(Code::kFailed, "the scratch instance ended before it was ready{}",
                  program.lastWords());
    if (end.passed())
      return fail(Code::kFailed, "the scratch instance did not become ready ({}){}",
                  probe.lastAnswer(), program.lastWords());
  }
  return {};
}

}  // namespace

Result<LoadOutcome> loadIntoScratchInstance(const Host& host, GenerationSpec spec,
                                            const std::string& dump_file, Deadline deadline,
                                            const ByteCounter& counter) {
  const std::optional<ContainerSettings> declared = spec.container;
  if (spec.container) CCTL_CHECK(adaptContainer(host, spec));
  if (spec.pre_start) {
    CCTL_TRY(const auto hook, startInScratch(host, spec, "pre_start of the scratch instance",
                                             {Purpose::kCheck, spec.pre_start->argv}));
    CCTL_CHECK(hook->wait(Deadline::in(spec.pre_start->timeout)));
  }
  CCTL_TRY(Fd notify, bindScratchNotify());
  CCTL_TRY(const auto program,
           startInScratch(host, spec, "the scratch instance",
                          {.purpose = Purpose::kCheck, .argv = spec.argv, .is_task = true}));
  CCTL_CHECK(awaitScratchReady(host, spec, *program, notify));
  notify.reset();  // a full queue would block the program
  if (declared) awaitOptionalPort(*declared, program->pid());
  CCTL_TRY(const InsideCommand dump,
           planInsideCommand(host, spec, spec.backup->dump, program->pid()));
  CCTL_TRY(const InsideCommand load,
           planInsideCommand(host, spec, spec.backup->load, program->pid()));
  const auto feed = [&]() -> Result<uint64_t> {
    CCTL_TRY(PipeEnds pipe, makePipe());
    CCTL_TRY(const auto writer,
             BlockingProcess::start("cat", Launcher(), planTool({"cat", dump_file}),
                                    {.out = pipe.write.get()}, {}));
    pipe.write.reset();
    CCTL_CHECK(feedLoad(*writer, pipe.read, load, deadline, counter));
    return counter->load();
  };
  CCTL_TRY(LoadOutcome loaded, loadAndCheck(dump, savedDirOf(host.root, spec), feed));
  if (!program->endsWithin(Millis(0))) return loaded;
  return fail(Code::kFailed, "the scratch instance ended during the load{}", program->lastWords());
}

}  // namespace cctl::shim

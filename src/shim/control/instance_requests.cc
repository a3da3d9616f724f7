#include "shim/control/instance_requests.h"

#include "protocol/generation_spec.h"
#include "protocol/listeners.h"
#include "shim/container/processes.h"
#include "shim/control/backup_requests.h"
#include "shim/control/file_reads.h"
#include "shim/control/heartbeat.h"
#include "shim/control/log_file_requests.h"
#include "shim/control/log_search.h"
#include "shim/control/record_requests.h"
#include "shim/control/streams.h"
#include "shim/host.h"
#include "shim/logs/past_secrets.h"
#include "shim/os/connections.h"
#include "shim/os/nss.h"
#include "shim/prepare/owner_pass.h"
#include "shim/storage/presence.h"
#include "shim/supervise/cores.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

using namespace protocol;

KeptRequest onAllocate(const Parts& parts, const AllocateRequest& request,
                       const Responder& responder) {
  parts.supervisor.allocate(request, answer<AllocateReply>(responder));
  return nullptr;
}

KeptRequest onPrepare(const Parts& parts, const PrepareRequest& request,
                      const Responder& responder) {
  refreshNssAnswers();
  parts.supervisor.prepare(request, answer<Empty>(responder));
  return std::make_shared<Heartbeat>(parts.host.loop, responder);
}

KeptRequest onGeneration(const Parts& parts, const GenerationRequest& request,
                         const Responder& responder) {
  answer<GenerationSpec>(responder)(parts.supervisor.generation(request));
  return nullptr;
}

KeptRequest onStart(const Parts& parts, const StartRequest& request, const Responder& responder) {
  refreshNssAnswers();
  parts.supervisor.start(request, answer<StartReply>(responder));
  // A rollout asks for the instance's listeners at each heartbeat.
  return std::make_shared<Heartbeat>(parts.host.loop, responder, Millis(2'000));
}

// Only its own processes count, because the helpers of a container listen in the same network.
ListenersReply listenersOfProgram(int pid) {
  constexpr size_t kMostListeners = 256;
  std::vector<TcpSocket> sockets = tcpSockets(fmt::format("/proc/{}/net", pid));
  std::erase_if(sockets, [](const TcpSocket& one) { return one.state != TcpState::kListen; });
  std::set<uint64_t> own = socketsHeldBy(pid, sockets);
  for (const int member : descendantsOf(pid)) own.merge(socketsHeldBy(member, sockets));
  ListenersReply reply;
  for (const TcpSocket& one : sockets)
    if (own.contains(one.inode) && reply.listeners.size() < kMostListeners)
      reply.listeners.push_back({one.local_address, one.local_port});
  return reply;
}

KeptRequest onListeners(const Parts& parts, const ListenersRequest& request,
                        const Responder& responder) {
  ListenersReply reply;
  for (const Supervisor::Running& one : parts.supervisor.running())
    if (one.ref == InstanceRef{request.service, request.index} && one.ports == request.ports &&
        one.program_pid > 0)
      reply = listenersOfProgram(one.program_pid);
  responder.reply(encodeReply(reply));
  return nullptr;
}

// The older container that has kept running beside a generation which is now rolled back.
std::optional<GenerationSpec> survivorOf(const Parts& parts, const StopRequest& stopped) {
  const InstanceRef& ref = stopped.instance;
  const InstanceRecord* instance = parts.host.state.find(ref);
  if (instance == nullptr || instance->current >= stopped.generation) return std::nullopt;
  for (const InstanceStatus& one : parts.supervisor.status(ref.service, false))
    if (one.index == ref.index && one.generation == instance->current &&
        one.state != InstanceState::kStopped)
      if (auto spec = parts.supervisor.generation({ref, one.generation}); spec && spec->container)
        return std::move(*spec);
  return std::nullopt;
}

struct PendingStop final : Request {
  PendingStop(EventLoop& loop, const Responder& responder) : heartbeat(loop, responder) {}

  Heartbeat heartbeat;
  OwnerPass owners;
};

// An image with another USER has taken the files at its start, so its rollback returns them.
KeptRequest onStop(const Parts& parts, const StopRequest& request, const Responder& responder) {
  const auto pending = std::make_shared<PendingStop>(parts.host.loop, responder);
  parts.supervisor.stop(request, [&parts, request, responder,
                                  weak = std::weak_ptr(pending)](const Result<StopReply>& reply) {
    const auto kept = weak.lock();
    const auto survivor = reply && kept ? survivorOf(parts, request) : std::nullopt;
    if (!survivor) return answer<StopReply>(responder)(reply);
    kept->owners.begin(parts.host, *survivor, /*is_restart=*/false,
                       [responder, reply](const Result<void>& passed) {
                         answer<StopReply>(responder)(passed.and_then([&] { return reply; }));
                       });
  });
  return pending;
}

KeptRequest onRestart(const Parts& parts, const RestartRequest& request,
                      const Responder& responder) {
  refreshNssAnswers();
  parts.supervisor.restart(request, answer<StartReply>(responder));
  return std::make_shared<Heartbeat>(parts.host.loop, responder);
}

KeptRequest onSignal(const Parts& parts, const SignalRequest& request, const Responder& responder) {
  parts.supervisor.signal(request, answer<Empty>(responder));
  return std::make_shared<Heartbeat>(parts.host.loop, responder);
}

KeptRequest onPreStop(const Parts& parts, const protocol::PreStopRequest& request,
                      const Responder& responder) {
  parts.supervisor.preStop(request, answer<Empty>(responder));
  return std::make_shared<Heartbeat>(parts.host.loop, responder);
}

KeptRequest onRecheck(const Parts& parts, const RecheckRequest& request,
                      const Responder& responder) {
  parts.supervisor.recheck(request, answer<RecheckReply>(responder));
  return std::make_shared<Heartbeat>(parts.host.loop, responder);
}

KeptRequest onReconfigure(const Parts& parts, const ReconfigureRequest& request,
                          const Responder& responder) {
  parts.supervisor.reconfigure(request, answer<ReconfigureReply>(responder));
  return std::make_shared<Heartbeat>(parts.host.loop, responder);
}

std::vector<std::string> secretsInLogOf(const Parts& parts, const InstanceRef& ref) {
  std::vector<std::string> secrets = parts.supervisor.secretsOf(ref);
  secrets.append_range(readPastSecrets(parts.host.root, ref));
  return secrets;
}

KeptRequest onForget(const Parts& parts, const ForgetRequest& request, const Responder& responder) {
  const std::shared_ptr<LogFile> log = parts.supervisor.logOf(request.instance);
  const auto secrets = log ? secretsInLogOf(parts, request.instance) : std::vector<std::string>();
  parts.supervisor.forget(request, [=, &host = parts.host](const auto& reply) {
    if (reply) host.storage.forget(request.instance);
    if (reply && log) keepSecretsOfFormerLog(host.root, request.instance, secrets, *log);
    if (reply) dropSecretsOfFormerLogs(parts, request.instance.service);
    // After a failure, the copy only keeps its name.
    if (reply && request.data_moved)
      std::ignore = setMovedDataAside(host.root, request.instance, host.loop.clock().wall());
    answer<StopReply>(responder)(reply);
  });
  return std::make_shared<Heartbeat>(parts.host.loop, responder);
}

KeptRequest onFence(const Parts& parts, const FenceRequest& request, const Responder& responder) {
  parts.supervisor.fence(request, answer<Empty>(responder));
  return nullptr;
}

KeptRequest onLogs(const Parts& parts, const LogsRequest& request, const Responder& responder) {
  auto log = parts.supervisor.logOf(request.instance);
  if (!log && request.former) log = openFormerLog(parts.host, request);
  const auto current_secrets = [parts, request] {
    return request.masked ? secretsInLogOf(parts, request.instance) : std::vector<std::string>();
  };
  // The host may drop secrets while the log is being read.
  const auto secrets = [current_secrets,
                        first = log ? current_secrets() : std::vector<std::string>()] {
    std::vector<std::string> all = first;
    for (std::string& one : current_secrets())
      if (!std::ranges::contains(first, one)) all.push_back(std::move(one));
    return all;
  };
  if (log)
    return request.masked || request.searches() || request.window > 0
               ? beginLogSearch(parts.host, std::move(log), request, secrets, responder)
               : beginLogs(parts.host, std::move(log), request, responder);
  responder.error({Code::kNotFound, fmt::format("{}/{} is not there", request.instance.service,
                                                request.instance.index)});
  return nullptr;
}

KeptRequest onCores(const Parts& parts, const CoresRequest& request, const Responder& responder) {
  return beginCores(parts.host, request, responder);
}

KeptRequest onCoreRead(const Parts& parts, const CoreReadRequest& request,
                       const Responder& responder) {
  auto file = openCore(parts.host.root, request);
  if (file) return beginSparseRead(parts.host.loop, std::move(*file), responder);
  responder.error(file.error());
  return nullptr;
}

template <typename T>
void addAfterRestore(Router& router, const Parts& parts, Restores& restores,
                     KeptRequest (*handler)(const Parts&, const T&, const Responder&)) {
  router.add<T>([&parts, &restores, handler](const T& request, const Responder& responder) {
    return afterRestore(parts, restores, request.instance, request.caller, responder,
                        std::bind_front(handler, std::cref(parts), request, responder));
  });
}

}  // namespace

void addInstanceRequests(Router& router, const Parts& parts, Restores& restores) {
  router.add(parts, onAllocate);
  router.add(parts, onPrepare);
  router.add(parts, onGeneration);
  addAfterRestore(router, parts, restores, onStart);
  router.add(parts, onListeners);
  router.add(parts, onStop);
  addAfterRestore(router, parts, restores, onRestart);
  router.add(parts, onSignal);
  router.add(parts, onPreStop);
  router.add(parts, onRecheck);
  router.add(parts, onReconfigure);
  addAfterRestore(router, parts, restores, onForget);
  router.add(parts, onFence);
  router.add(parts, onLogs);
  router.add(parts, onLogFiles);
  router.add(parts, onCores);
  router.add(parts, onCoreRead);
}

}  // namespace cctl::shim

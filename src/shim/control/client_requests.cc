#include "shim/control/client_requests.h"

#include <algorithm>
#include <array>
#include <set>

#include "protocol/client_traces.h"
#include "shim/host.h"
#include "shim/os/connections.h"
#include "shim/supervise/check_log.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {
namespace {

// clusterctl reaches the naming socket through sshd, or through the shim's relay.
constexpr std::array<std::string_view, 3> kRelayCommands = {"sshd", "sshd-session",
                                                            "clusterctl-shim"};

KeptRequest onWatchers(const Parts& parts, const protocol::WatchersRequest& request,
                       const Responder& responder) {
  protocol::WatchersReply reply;
  const Host& host = parts.host;
  const auto watching = host.watchers_of ? host.watchers_of(request.service) : std::set<int>();
  LookupClients clients = host.lookups_of ? host.lookups_of(request.service) : LookupClients();
  clients.pids.insert(watching.begin(), watching.end());
  // A script of an instance is a client, but not the shell in which a person has asked.
  for (const int leader : clients.session_leaders)
    if (parts.supervisor.instanceOf(leader)) clients.pids.insert(leader);
  for (const int pid : clients.pids)
    if (std::string command = commandOf(pid); std::ranges::count(kRelayCommands, command) == 0)
      reply.watchers.push_back({.pid = pid,
                                .command = std::move(command),
                                .instance = parts.supervisor.instanceOf(pid),
                                .only_looked_up = !watching.contains(pid)});
  responder.reply(protocol::encodeReply(reply));
  return nullptr;
}

bool isOnThisHost(const TcpSocket& socket) {
  return socket.peer_address == socket.local_address || socket.peer_address.starts_with("127.");
}

void addTraces(const std::set<std::string>& to, protocol::TracesReply& reply) {
  std::set<int> ports;
  for (const protocol::ServedPort& port : reply.ports) ports.insert(port.number);
  for (const TcpSocket& socket : tcpSockets()) {
    const bool is_server = ports.contains(socket.local_port);
    const bool is_client =
        to.contains(socket.peer()) || (ports.contains(socket.peer_port) && isOnThisHost(socket));
    if (socket.state == TcpState::kListen || (!is_server && !is_client)) continue;
    const bool has_ended = socket.inode == 0 && (socket.state == TcpState::kTimeWait ||
                                                 socket.state == TcpState::kFinWait2);
    auto& list = has_ended ? reply.ended : reply.open;
    if (std::ssize(list) >= kMostConnections) continue;
    list.push_back({socket.local(), socket.peer()});
    if (is_server) std::swap(list.back().client, list.back().server);
  }
}

KeptRequest onTraces(const Parts& parts, const protocol::TracesRequest& request,
                     const Responder& responder) {
  protocol::TracesReply reply;
  for (const Supervisor::Running& one : parts.supervisor.running())
    for (const auto& [name, number] : one.ports)
      if (one.ref.service == request.service)
        reply.ports.push_back({one.ref.index, name, number, one.is_checked_by_command});
  if (!reply.ports.empty() || !request.to.empty())
    addTraces({request.to.begin(), request.to.end()}, reply);
  reply.checks = checkLog().read(parts.host.loop.now());
  responder.reply(protocol::encodeReply(reply));
  return nullptr;
}

}  // namespace

void addClientRequests(Router& router, const Parts& parts) {
  router.add(parts, onWatchers);
  router.add(parts, onTraces);
}

}  // namespace cctl::shim

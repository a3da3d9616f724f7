#include "shim/records/client_sources.h"

#include <unistd.h>

#include <algorithm>

#include "model/core/route.h"

namespace cctl::shim {

DirectPeers findDirectPeers(const std::vector<TcpSocket>& sockets,
                            const std::vector<RunningInstance>& running,
                            const std::set<uint64_t>& own) {
  std::map<int, const std::string*> services;  // by port
  for (const RunningInstance& one : running)
    for (const auto& [name, port] : one.ports)
      if (one.ref.service != kIngressService) services[port] = &one.ref.service;
  std::set<std::string> probes;
  for (const TcpSocket& socket : sockets)
    if (own.contains(socket.inode)) probes.insert(socket.local());
  DirectPeers peers;
  for (const TcpSocket& socket : sockets)
    if (const auto service = services.find(socket.local_port);
        service != services.end() && socket.state == TcpState::kEstablished &&
        !probes.contains(socket.peer()))
      peers.emplace(*service->second, socket.peer_address);
  return peers;
}

// The shim opens and closes its probes on this thread, so the two lists agree.
DirectPeers sampleDirectPeers(const std::vector<RunningInstance>& running) {
  if (std::ranges::all_of(running, [](const auto& one) { return one.ports.empty(); })) return {};
  const std::vector<TcpSocket> sockets = tcpSockets();
  return findDirectPeers(sockets, running, socketsHeldBy(::getpid(), sockets));
}

std::string clientNameOf(int pid, const std::vector<RunningInstance>& running) {
  if (const RunningInstance* owner = serviceOf(pid, running)) return owner->ref.service;
  const std::string command = commandOf(pid);
  return command.empty() ? "an unknown program" : "program " + command;
}

}  // namespace cctl::shim

#include "shim/container/port_filter.h"

#include <linux/filter.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <nlohmann/json.hpp>
#include <span>

#include "model/core/host_paths.h"
#include "model/core/public_address.h"
#include "shim/container/processes.h"
#include "shim/os/proc.h"
#include "shim/os/sealed_file.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {
namespace {

constexpr char kPeersKind[] = "peers";
constexpr size_t kMostAddressesOfHost = 16;

protocol::PeersRequest loadPeers(const std::string& root) {
  return readSealed(paths::peersFile(root), kPeersKind)
      .and_then(protocol::decode<protocol::PeersRequest>)
      .value_or(protocol::PeersRequest());
}

struct LocalEnd {
  int family = AF_UNSPEC;
  std::string ip{};
  int port = 0;
};

LocalEnd boundEndOf(const Fd& socket) {
  SocketAddress address{};
  socklen_t size = sizeof address;
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (::getsockname(socket.get(), &address.any, &size) != 0) return {};
  const int family = address.any.sa_family;
  const void* bytes =
      family == AF_INET ? static_cast<const void*>(&address.v4.sin_addr) : &address.v6.sin6_addr;
  if (::inet_ntop(family, bytes, text.data(), text.size()) == nullptr) return {};
  return {family, text.data(), ntohs(address.v4.sin_port)};
}

// Classic BPF (socket(7)) that compares the source address in the IP header.
std::vector<sock_filter> programAdmitting(int family, const std::vector<std::string>& addresses) {
  const uint32_t source = static_cast<uint32_t>(SKF_NET_OFF) + (family == AF_INET ? 12 : 8);
  const uint32_t words = family == AF_INET ? 1 : 4;
  constexpr sock_filter kAccept{BPF_RET | BPF_K, 0, 0, UINT32_MAX};
  std::vector<sock_filter> program = {{BPF_LD | BPF_W | BPF_ABS, 0, 0, source}};
  using Ranges = std::span<const std::pair<uint32_t, uint32_t>>;
  for (const auto& [first, last] :
       family == AF_INET ? Ranges(kPrivateIpv4Ranges) : Ranges(kPrivateIpv6Ranges))
    program.insert(program.end(), {{BPF_JMP | BPF_JGE | BPF_K, 0, 2, first},
                                   {BPF_JMP | BPF_JGT | BPF_K, 1, 0, last},
                                   kAccept});
  for (const std::string& ip : addresses) {
    std::array<uint32_t, 4> address{};
    if (::inet_pton(family, ip.c_str(), address.data()) != 1) continue;
    for (uint32_t i = 0; i < words; ++i) {
      if (words > 1) program.push_back({BPF_LD | BPF_W | BPF_ABS, 0, 0, source + 4 * i});
      const auto to_next_address = static_cast<uint8_t>(2 * (words - i) - 1);
      program.push_back({BPF_JMP | BPF_JEQ | BPF_K, 0, to_next_address, ntohl(address[i])});
    }
    program.push_back(kAccept);
  }
  program.push_back({BPF_RET | BPF_K, 0, 0, 0});
  return program;
}

// Copies of the runner's sockets that have one of the generation's ports.
std::vector<Fd> publishedSockets(const protocol::GenerationSpec& spec, int holder) {
  std::vector<Fd> sockets;
  if (!spec.container || spec.container->host_network || holder <= 0) return sockets;
  const int runner = runnerOf(holder);
  const Fd process(static_cast<int>(::syscall(SYS_pidfd_open, runner, 0)));
  const auto descriptors = descriptorsOf(runner);
  if (!process || !descriptors) return sockets;
  for (const auto& [number, target] : *descriptors) {
    if (!target.starts_with("socket:")) continue;
    Fd socket(static_cast<int>(::syscall(SYS_pidfd_getfd, process.get(), std::stoi(number), 0)));
    const int port = boundEndOf(socket).port;
    if (std::ranges::any_of(spec.ports, [&](const auto& one) { return one.second == port; }))
      sockets.push_back(std::move(socket));
  }
  return sockets;
}

}  // namespace

Result<void> storePeers(const std::string& root, protocol::PeersRequest peers) {
  protocol::PeersRequest before = loadPeers(root);
  for (auto& [host, addresses] : peers.hosts)
    for (const std::string& known : before.hosts[host])
      if (addresses.size() < kMostAddressesOfHost && std::ranges::count(addresses, known) == 0)
        addresses.push_back(known);
  return writeSealed(paths::peersFile(root), kPeersKind,
                     {{"services", peers.services}, {"hosts", peers.hosts}}, Sync::kYes);
}

PortFilter portFilterOf(const std::string& root, const protocol::GenerationSpec& spec) {
  if (spec.internal_ports.empty()) return {};
  const protocol::PeersRequest peers = loadPeers(root);
  if (std::ranges::count(peers.services, spec.service) == 0) return {};
  PortFilter filter;
  for (const auto& [host, addresses] : peers.hosts) {
    if (addresses.empty()) return {};
    filter.admitted.append_range(addresses);
  }
  for (const std::string& name : spec.internal_ports)
    if (spec.ports.contains(name)) filter.ports.push_back(spec.ports.at(name));
  return filter;
}

Result<void> applyPortFilter(const PortFilter& filter, const Fd& socket) {
  const LocalEnd end = boundEndOf(socket);
  if (std::ranges::count(filter.ports, end.port) == 0 || !isPublicAddress(end.ip)) {
    const int unused = 0;
    ::setsockopt(socket.get(), SOL_SOCKET, SO_DETACH_FILTER, &unused, sizeof unused);
    return {};
  }
  std::vector<sock_filter> program = programAdmitting(end.family, filter.admitted);
  const sock_fprog attached{static_cast<uint16_t>(std::min<size_t>(program.size(), UINT16_MAX)),
                            program.data()};
  if (::setsockopt(socket.get(), SOL_SOCKET, SO_ATTACH_FILTER, &attached, sizeof attached) != 0)
    return failErrno(errno, fmt::format("cannot limit port {} to the cluster's hosts", end.port));
  return {};
}

// An outdated filter would lock a new host out. Without one, `doctor` reports the port as open.
void refilterPorts(const std::string& root, const protocol::GenerationSpec& spec, int holder) {
  const PortFilter filter = portFilterOf(root, spec);
  for (const Fd& socket : publishedSockets(spec, holder))
    if (!applyPortFilter(filter, socket)) std::ignore = applyPortFilter({}, socket);
}

std::vector<int> filteredPorts(const protocol::GenerationSpec& spec, int holder) {
  std::vector<int> ports;
  for (const Fd& socket : publishedSockets(spec, holder))
    if (socklen_t length = 0;
        ::getsockopt(socket.get(), SOL_SOCKET, SO_GET_FILTER, nullptr, &length) == 0 && length > 0)
      ports.push_back(boundEndOf(socket).port);
  return ports;
}

}  // namespace cctl::shim

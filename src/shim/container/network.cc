#include "shim/container/network.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>

#include <cstdlib>
#include <set>

#include "base/file.h"
#include "shim/container/layout.h"
#include "shim/os/netlink.h"
#include "shim/os/socket_address.h"

namespace cctl::shim {
namespace {

constexpr char kOwnNetwork[] = "/proc/self/ns/net";
constexpr char kCarriesLoopback[] = "conf/eth0/route_localnet";

// A process that stayed in a container's network would open the host's sockets there.
void returnToNetwork(const Fd& network) {
  if (::setns(network.get(), CLONE_NEWNET) != 0) std::abort();
}

Result<void> enterNewNetwork(const char* path) {
  CCTL_CHECK(openFile(path, O_WRONLY | O_CREAT, 0600));
  if (::unshare(CLONE_NEWNET) != 0 || ::mount(kOwnNetwork, path, nullptr, MS_BIND, nullptr) != 0)
    return failErrno(errno, "cannot create a network namespace");
  // All connections to a port have the same two addresses, and would soon use up the local ports.
  CCTL_CHECK(setIpv4Option("tcp_tw_reuse", "1"));
  return bringUp("lo");
}

Result<void> configureNetworks(const ContainerOrder& order) {
  std::set<std::string> links;
  for (const ContainerLink& link : order.links) links.insert(link.address);
  CCTL_CHECK(enterNewNetwork(layout::kSideNetwork));
  CCTL_TRY(const Fd side, openFile(kOwnNetwork, O_RDONLY));
  CCTL_CHECK(enterNewNetwork(layout::kInnerNetwork));
  CCTL_CHECK(setIpv4Option("ip_unprivileged_port_start", "0"));
  CCTL_CHECK(setIpv4Option("ping_group_range", "0 2147483647"));
  CCTL_CHECK(addVethPair(layout::kVeth, side));
  CCTL_CHECK(addAddress(layout::kVeth, layout::kInnerAddress, layout::kPrefixLength));
  CCTL_CHECK(bringUp(layout::kVeth));
  // The resolver's loopback address is in the side network.
  CCTL_CHECK(setIpv4Option(kCarriesLoopback, "1"));
  CCTL_CHECK(addRoute({.destination = layout::kResolver,
                       .interface = layout::kVeth,
                       .gateway = layout::kSideAddress,
                       .table = kLocalTable}));
  // Single addresses, because the hosts may have a network in the same range.
  for (const std::string& address : links)
    CCTL_CHECK(addRoute(
        {.destination = address, .interface = layout::kVeth, .gateway = layout::kSideAddress}));
  for (const std::string& address : order.own_addresses)
    if (!links.contains(address))
      CCTL_CHECK(addRoute(
          {.destination = address, .interface = "lo", .table = kLocalTable, .is_local = true}));

  CCTL_CHECK(enterNetwork(layout::kSideNetwork));
  CCTL_CHECK(setIpv4Option(kCarriesLoopback, "1"));
  CCTL_CHECK(addAddress(layout::kVeth, layout::kSideAddress, layout::kPrefixLength));
  for (const std::string& address : links) CCTL_CHECK(addAddress(layout::kVeth, address, 32));
  return bringUp(layout::kVeth);
}

}  // namespace

Result<void> createNetworks(const ContainerOrder& order) {
  CCTL_CHECK(makeDirs(layout::kNetworks));
  CCTL_TRY(const Fd own, openFile(kOwnNetwork, O_RDONLY));
  Result<void> configured = configureNetworks(order);
  returnToNetwork(own);
  return configured;
}

Result<void> enterNetwork(const std::string& path) {
  CCTL_TRY(const Fd network, openFile(path, O_RDONLY));
  if (::setns(network.get(), CLONE_NEWNET) != 0) return failErrno(errno, path);
  return {};
}

Result<void> inNetwork(const std::string& path, const std::function<Result<void>()>& work) {
  CCTL_TRY(const Fd own, openFile(kOwnNetwork, O_RDONLY));
  CCTL_CHECK(enterNetwork(path));
  Result<void> done = work();
  returnToNetwork(own);
  return done;
}

Result<Fd> openInNetwork(const std::string& path, const std::function<Result<Fd>()>& open) {
  Fd opened;
  CCTL_CHECK(
      inNetwork(path, [&] { return open().transform([&](Fd fd) { opened = std::move(fd); }); }));
  return opened;
}

// At boot, the host may not have its address yet. SO_REUSEADDR would let others share a UDP port.
Result<Fd> bindSocket(const std::string& ip, int port, int type) {
  CCTL_TRY(const SocketAddress address, socketAddress(ip, port));
  Fd socket(::socket(address.any.sa_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int on = 1;
  if (ip == kAnyIpv6) ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
  if (ip == kAnyIpv6 && type == SOCK_DGRAM)
    ::setsockopt(socket.get(), IPPROTO_IPV6, IPV6_RECVPKTINFO, &on, sizeof on);
  if (ip == kAnyIpv4 && type == SOCK_DGRAM)
    ::setsockopt(socket.get(), IPPROTO_IP, IP_PKTINFO, &on, sizeof on);
  if (!socket ||
      (type == SOCK_STREAM &&
       ::setsockopt(socket.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0) ||
      ::setsockopt(socket.get(), IPPROTO_IP, IP_FREEBIND, &on, sizeof on) != 0 ||
      ::bind(socket.get(), &address.any, sizeof address) != 0)
    return failErrno(errno, fmt::format("cannot bind {}:{}", ip, port));
  return socket;
}

}  // namespace cctl::shim

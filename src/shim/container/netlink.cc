#include "shim/container/netlink.h"

#include <arpa/inet.h>
#include <linux/inet_diag.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/veth.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <array>
#include <cstring>
#include <vector>

namespace cctl::shim {
namespace {

template <typename T>
std::string rawBytes(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

template <typename T>
T fromRawBytes(std::string_view bytes) {
  T value{};
  std::memcpy(&value, bytes.data(), std::min(bytes.size(), sizeof value));
  return value;
}

std::string netlinkAttribute(uint16_t type, const std::string& payload) {
  std::string bytes =
      rawBytes(rtattr{static_cast<uint16_t>(sizeof(rtattr) + payload.size()), type}) + payload;
  bytes.resize(RTA_ALIGN(bytes.size()));
  return bytes;
}

std::string ipv4Attribute(uint16_t type, const std::string& ip) {
  return netlinkAttribute(type, rawBytes(::inet_addr(ip.c_str())));
}

// Returns the payloads of the answers. The kernel answers at once.
Result<std::vector<std::string>> askKernel(const Fd& socket, uint16_t type, int flags,
                                           const std::string& payload, const std::string& what) {
  const std::string request =
      rawBytes(nlmsghdr{static_cast<uint32_t>(sizeof(nlmsghdr) + payload.size()), type,
                        static_cast<uint16_t>(NLM_F_REQUEST | flags), 1, 0}) +
      payload;
  if (!socket || ::send(socket.get(), request.data(), request.size(), 0) < 0)
    return failErrno(errno, what);
  std::vector<std::string> answers;
  for (std::array<char, 8192> buffer{};;) {
    const ssize_t got = ::recv(socket.get(), buffer.data(), buffer.size(), MSG_DONTWAIT);
    if (got < 0) return failErrno(errno, what);
    for (std::string_view rest(buffer.data(), static_cast<size_t>(got)); !rest.empty();) {
      const auto header = fromRawBytes<nlmsghdr>(rest);
      const std::string_view body = rest.substr(sizeof header, header.nlmsg_len - sizeof header);
      if (header.nlmsg_type == NLMSG_ERROR || header.nlmsg_type == NLMSG_DONE) {
        if (const int error = fromRawBytes<int>(body); error < 0) return failErrno(-error, what);
        return answers;
      }
      answers.emplace_back(body);
      rest.remove_prefix(std::min<size_t>(NLMSG_ALIGN(header.nlmsg_len), rest.size()));
    }
  }
}

Result<void> changeNetwork(uint16_t type, const std::string& payload, const std::string& what) {
  const Fd socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
  CCTL_CHECK(askKernel(socket, type, NLM_F_ACK | NLM_F_CREATE, payload, what));
  return {};
}

}  // namespace

// By default each end gets a queue for each processor, and removing those again is slow. If the two
// had the same index, the kernel could take a second to notice that they are up.
Result<void> addVethPair(const std::string& name, const Fd& peer_network) {
  const auto end = [&](int index) {
    ifinfomsg header{};
    header.ifi_index = index;
    return rawBytes(header) + netlinkAttribute(IFLA_IFNAME, name + '\0') +
           netlinkAttribute(IFLA_NUM_TX_QUEUES, rawBytes(1)) +
           netlinkAttribute(IFLA_NUM_RX_QUEUES, rawBytes(1));
  };
  const std::string peer = netlinkAttribute(
      VETH_INFO_PEER, end(101) + netlinkAttribute(IFLA_NET_NS_FD, rawBytes(peer_network.get())));
  const std::string kind =
      netlinkAttribute(IFLA_INFO_KIND, "veth") + netlinkAttribute(IFLA_INFO_DATA, peer);
  return changeNetwork(RTM_NEWLINK, end(100) + netlinkAttribute(IFLA_LINKINFO, kind),
                       "cannot create a veth pair");
}

Result<void> addAddress(const std::string& interface, const std::string& ip, int prefix_length) {
  const ifaddrmsg header{AF_INET, static_cast<uint8_t>(prefix_length), 0, RT_SCOPE_UNIVERSE,
                         ::if_nametoindex(interface.c_str())};
  return changeNetwork(RTM_NEWADDR, rawBytes(header) + ipv4Attribute(IFA_LOCAL, ip),
                       "cannot add the address " + ip);
}

Result<void> bringUp(const std::string& interface) {
  ifinfomsg header{};
  header.ifi_flags = header.ifi_change = IFF_UP;
  return changeNetwork(RTM_SETLINK,
                       rawBytes(header) + netlinkAttribute(IFLA_IFNAME, interface + '\0'),
                       "cannot bring up " + interface);
}

Result<void> addRoute(const KernelRoute& route) {
  rtmsg header{};
  header.rtm_family = AF_INET;
  header.rtm_dst_len = static_cast<uint8_t>(route.prefix_length);
  header.rtm_table = route.before_local ? RT_TABLE_LOCAL : RT_TABLE_MAIN;
  header.rtm_protocol = RTPROT_STATIC;
  header.rtm_scope = route.gateway.empty() ? RT_SCOPE_LINK : RT_SCOPE_UNIVERSE;
  header.rtm_type = RTN_UNICAST;
  std::string payload = rawBytes(header) + ipv4Attribute(RTA_DST, route.destination);
  payload += netlinkAttribute(RTA_OIF, rawBytes(::if_nametoindex(route.interface.c_str())));
  if (!route.gateway.empty()) payload += ipv4Attribute(RTA_GATEWAY, route.gateway);
  return changeNetwork(RTM_NEWROUTE, payload, "cannot add a route to " + route.destination);
}

Result<Fd> openSocketTable() {
  Fd socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (!socket) return failErrno(errno, "sock_diag");
  return socket;
}

Result<std::set<int>> listeningPorts(const Fd& table, const std::string& ip) {
  using Address = std::array<uint32_t, 4>;
  const uint32_t v4 = ::inet_addr(ip.c_str());
  std::set<int> ports;
  for (const int family : {AF_INET, AF_INET6}) {
    const Address exact = family == AF_INET ? Address{v4} : Address{0, 0, htonl(0xffff), v4};
    const inet_diag_req_v2 request{
        static_cast<uint8_t>(family), IPPROTO_TCP, 0, 0, 1U << TCP_LISTEN, {}};
    CCTL_TRY(const auto answers,
             askKernel(table, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, rawBytes(request),
                       "cannot list sockets with the module tcp_diag"));
    for (const std::string& answer : answers) {
      const inet_diag_sockid id = fromRawBytes<inet_diag_msg>(answer).id;
      if (const Address bound = std::to_array(id.idiag_src); bound == Address{} || bound == exact)
        ports.insert(ntohs(id.idiag_sport));
    }
  }
  return ports;
}

}  // namespace cctl::shim

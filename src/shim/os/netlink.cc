#include "shim/os/netlink.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/fib_rules.h>
#include <linux/inet_diag.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>
#include <linux/veth.h>
#include <net/if.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <vector>

#include "base/file.h"

namespace cctl::shim {
namespace {

template <typename T>
std::string rawBytes(const T& value) {
  return {reinterpret_cast<const char*>(&value), sizeof value};
}

template <typename T>
T fromRawBytes(std::string_view bytes) {
  T value{};
  bytes.copy(reinterpret_cast<char*>(&value), sizeof value);
  return value;
}

std::string netlinkAttribute(uint16_t type, const std::string& payload) {
  std::string bytes =
      rawBytes(rtattr{static_cast<uint16_t>(sizeof(rtattr) + payload.size()), type}) + payload;
  bytes.resize(RTA_ALIGN(bytes.size()));
  return bytes;
}

// The payload of the attribute with this type; empty if there is none.
std::string_view findNetlinkAttribute(std::string_view attributes, uint16_t type) {
  while (attributes.size() >= sizeof(rtattr)) {
    const auto header = fromRawBytes<rtattr>(attributes);
    if (header.rta_len < sizeof header) break;
    if (header.rta_type == type)
      return attributes.substr(sizeof header, header.rta_len - sizeof header);
    attributes.remove_prefix(std::min<size_t>(RTA_ALIGN(header.rta_len), attributes.size()));
  }
  return "";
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

Result<void> changeNetwork(uint16_t type, const std::string& payload, const std::string& what,
                           int flags = 0) {
  const Fd socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE));
  CCTL_CHECK(askKernel(socket, type, NLM_F_ACK | NLM_F_CREATE | flags, payload, what));
  return {};
}

// Describes one end of a veth. It gets a single queue, because removing one for each processor is
// slow. The two ends need different indexes, or the kernel may take a second to notice that they
// are up.
std::string vethEnd(const std::string& name, int index, unsigned flags = 0) {
  ifinfomsg header{};
  header.ifi_index = index;
  header.ifi_flags = header.ifi_change = flags;
  return rawBytes(header) + netlinkAttribute(IFLA_IFNAME, name + '\0') +
         netlinkAttribute(IFLA_NUM_TX_QUEUES, rawBytes(1)) +
         netlinkAttribute(IFLA_NUM_RX_QUEUES, rawBytes(1));
}

Result<void> joinVethEnds(const std::string& own, const std::string& other,
                          const Fd& peer_network) {
  const std::string peer = netlinkAttribute(
      VETH_INFO_PEER, other + netlinkAttribute(IFLA_NET_NS_FD, rawBytes(peer_network.get())));
  const std::string kind =
      netlinkAttribute(IFLA_INFO_KIND, "veth") + netlinkAttribute(IFLA_INFO_DATA, peer);
  return changeNetwork(RTM_NEWLINK, own + netlinkAttribute(IFLA_LINKINFO, kind),
                       "cannot create a veth pair");
}

Fd openNetfilter(int flags) {
  return Fd(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | flags, NETLINK_NETFILTER));
}

constexpr uint16_t nftMessage(int type) {
  return static_cast<uint16_t>(NFNL_SUBSYS_NFTABLES << 8 | type);
}

}  // namespace

Result<void> addVethPair(const std::string& name, const Fd& peer_network) {
  return joinVethEnds(vethEnd(name, 100), vethEnd(name, 101), peer_network);
}

// The host's indexes count up from 1.
Result<void> addPointToPointVeth(const std::string& name, const std::string& peer_name,
                                 const Fd& peer_network, int mtu) {
  const std::string common = netlinkAttribute(IFLA_MTU, rawBytes(mtu)) +
                             netlinkAttribute(IFLA_ADDRESS, std::string("\2\0\0\0\0\1", 6));
  return joinVethEnds(vethEnd(name, 0, IFF_NOARP) + common,
                      vethEnd(peer_name, 1 << 30, IFF_NOARP) + common, peer_network);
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

Result<bool> addNewRoute(const KernelRoute& route) {
  rtmsg header{};
  header.rtm_family = AF_INET;
  header.rtm_dst_len = static_cast<uint8_t>(route.prefix_length);
  header.rtm_table = route.table;
  header.rtm_protocol = RTPROT_STATIC;
  header.rtm_scope = route.is_local          ? RT_SCOPE_HOST
                     : route.gateway.empty() ? RT_SCOPE_LINK
                                             : RT_SCOPE_UNIVERSE;
  header.rtm_type = route.is_local ? RTN_LOCAL : RTN_UNICAST;
  std::string payload = rawBytes(header) + ipv4Attribute(RTA_DST, route.destination);
  payload += netlinkAttribute(RTA_OIF, rawBytes(::if_nametoindex(route.interface.c_str())));
  if (!route.gateway.empty()) payload += ipv4Attribute(RTA_GATEWAY, route.gateway);
  const std::string what = "cannot add a route to " + route.destination;
  const Result<void> added = changeNetwork(RTM_NEWROUTE, payload, what, NLM_F_EXCL);
  if (added || added.error().cause == Cause::kAlreadyExists) return added.has_value();
  return fail(added.error());
}

Result<void> addRoute(const KernelRoute& route) {
  return addNewRoute(route).transform([](bool) {});
}

Result<void> addTcpSourceRule(const std::string& ip, int port, uint8_t table) {
  fib_rule_hdr header{};
  header.family = AF_INET;
  header.src_len = 32;
  header.table = table;
  header.action = FR_ACT_TO_TBL;
  const fib_rule_port_range ports{static_cast<uint16_t>(port), static_cast<uint16_t>(port)};
  return changeNetwork(RTM_NEWRULE,
                       rawBytes(header) + ipv4Attribute(FRA_SRC, ip) +
                           netlinkAttribute(FRA_IP_PROTO, rawBytes(uint8_t{IPPROTO_TCP})) +
                           netlinkAttribute(FRA_SPORT_RANGE, rawBytes(ports)),
                       "cannot add a routing rule");
}

size_t countNftRules(const std::string& table) {
  const std::string request = rawBytes(nfgenmsg{AF_INET, NFNETLINK_V0, 0}) +
                              netlinkAttribute(NFTA_RULE_TABLE, table + '\0');
  const auto rules =
      askKernel(openNetfilter(0), nftMessage(NFT_MSG_GETRULE), NLM_F_DUMP, request, "nftables");
  return rules ? rules->size() : 0;
}

Fd subscribeToNftables() {
  Fd socket = openNetfilter(SOCK_NONBLOCK);
  const sockaddr_nl address{AF_NETLINK, 0, 0, 1U << (NFNLGRP_NFTABLES - 1)};
  if (::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    socket.reset();
  return socket;
}

// Changes to the elements of sets do not count, because a tool such as fail2ban makes those all the
// time.
bool takeNftRemovals(const Fd& subscription) {
  std::array<char, 8192> buffer{};
  const ssize_t got = ::recv(subscription.get(), buffer.data(), buffer.size(), 0);
  if (got < 0) return errno == ENOBUFS;
  for (std::string_view rest(buffer.data(), static_cast<size_t>(got)); !rest.empty();) {
    const auto header = fromRawBytes<nlmsghdr>(rest);
    for (const int removal : {NFT_MSG_DELTABLE, NFT_MSG_DELCHAIN, NFT_MSG_DELRULE})
      if (header.nlmsg_type == nftMessage(removal)) return true;
    rest.remove_prefix(std::clamp<size_t>(NLMSG_ALIGN(header.nlmsg_len), 1, rest.size()));
  }
  return false;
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
      if (const Address bound = std::to_array(id.idiag_src);
          ip.empty() || bound == Address{} || bound == exact)
        ports.insert(ntohs(id.idiag_sport));
    }
  }
  return ports;
}

std::vector<NamedSocket> namedUnixSockets(const Fd& table) {
  unix_diag_req request{};
  request.sdiag_family = AF_UNIX;
  request.udiag_states = ~0U;
  request.udiag_show = UDIAG_SHOW_NAME | UDIAG_SHOW_PEER;
  const auto answers =
      askKernel(table, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, rawBytes(request), "sock_diag");
  std::vector<NamedSocket> found;
  if (!answers) return found;
  for (const std::string_view answer : *answers) {
    const std::string_view attributes =
        answer.substr(std::min(answer.size(), sizeof(unix_diag_msg)));
    if (const std::string_view name = findNetlinkAttribute(attributes, UNIX_DIAG_NAME);
        name.starts_with('/'))
      found.push_back({std::string(name.substr(0, name.find('\0'))),
                       fromRawBytes<uint32_t>(findNetlinkAttribute(attributes, UNIX_DIAG_PEER))});
  }
  return found;
}

bool hasUnreadBytes(const Fd& table, const std::set<std::string>& ips) {
  const inet_diag_req_v2 request{AF_INET, IPPROTO_TCP, 0, 0, ~(1U << TCP_TIME_WAIT), {}};
  const auto answers =
      askKernel(table, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, rawBytes(request), "sock_diag");
  return answers && std::ranges::any_of(*answers, [&](const std::string& answer) {
           const auto socket = fromRawBytes<inet_diag_msg>(answer);
           return socket.idiag_rqueue > 0 && std::ranges::any_of(ips, [&](const std::string& ip) {
                    return socket.id.idiag_src[0] == ::inet_addr(ip.c_str());
                  });
         });
}

std::set<std::pair<int, int>> unansweredConnections(const Fd& table) {
  // The start of the kernel's tcp_info, of which glibc declares too little.
  struct Counters {
    std::array<char, 120> others;
    uint64_t bytes_acked;
    uint64_t bytes_received;
  };
  constexpr uint64_t kInterimAnswer = sizeof "HTTP/1.1 100 Continue\r\n\r\n";
  constexpr uint32_t kQueueOfDownload = 16U << 10U;
  std::set<std::pair<int, int>> found;
  inet_diag_req_v2 request{};
  request.sdiag_protocol = IPPROTO_TCP;
  request.idiag_states = 1U << TCP_ESTABLISHED;
  request.idiag_ext = 1U << (INET_DIAG_INFO - 1);
  for (const int family : {AF_INET, AF_INET6}) {
    request.sdiag_family = static_cast<uint8_t>(family);
    const auto answers =
        askKernel(table, SOCK_DIAG_BY_FAMILY, NLM_F_DUMP, rawBytes(request), "cannot list sockets");
    if (!answers) continue;
    for (const std::string_view answer : *answers) {
      const auto socket = fromRawBytes<inet_diag_msg>(answer);
      const auto counters = fromRawBytes<Counters>(
          findNetlinkAttribute(answer.substr(sizeof socket), INET_DIAG_INFO));
      if (socket.idiag_wqueue > kQueueOfDownload ||
          (counters.bytes_received > 0 && counters.bytes_acked <= kInterimAnswer))
        found.emplace(ntohs(socket.id.idiag_sport), ntohs(socket.id.idiag_dport));
    }
  }
  return found;
}

Result<void> setIpv4Option(const std::string& name, std::string_view value) {
  CCTL_TRY(const Fd file, openFile("/proc/sys/net/ipv4/" + name, O_WRONLY));
  return writeAll(file.get(), value);
}

}  // namespace cctl::shim

// The few requests of rtnetlink(7), sock_diag(7) and nftables that containers and drains need.
// Running `ip` for them would slow every start down. Each applies to the caller's network
// namespace.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "base/fd.h"
#include "base/result.h"

namespace cctl::shim {

// Creates a veth pair, whose ends both get this name.
[[nodiscard]] Result<void> addVethPair(const std::string& name, const Fd& peer_network);
// Its ends have the same MAC address and do without ARP, so neither needs an address for the other.
[[nodiscard]] Result<void> addPointToPointVeth(const std::string& name,
                                               const std::string& peer_name, const Fd& peer_network,
                                               int mtu);
[[nodiscard]] Result<void> addAddress(const std::string& interface, const std::string& ip,
                                      int prefix_length);
[[nodiscard]] Result<void> bringUp(const std::string& interface);

inline constexpr uint8_t kMainTable = 254;
inline constexpr uint8_t kLocalTable = 255;  // has the namespace's own addresses, and comes first
struct KernelRoute {
  std::string destination;
  int prefix_length = 32;
  std::string interface;
  std::string gateway{};
  uint8_t table = kMainTable;
  bool is_local = false;  // the destinations become the namespace's own addresses
};
[[nodiscard]] Result<void> addRoute(const KernelRoute& route);
// False if the table has a route to that destination already.
[[nodiscard]] Result<bool> addNewRoute(const KernelRoute& route);
// TCP packets from this address and port are routed by that table.
[[nodiscard]] Result<void> addTcpSourceRule(const std::string& ip, int port, uint8_t table);

// The number of rules in an nftables table of the family ip; 0 if there is no such table.
size_t countNftRules(const std::string& table);
// A non-blocking socket for the changes to all rules; invalid if the kernel has no nftables.
Fd subscribeToNftables();
// Reads what has arrived. True if a table, a chain or a rule may have been removed.
bool takeNftRemovals(const Fd& subscription);

// Opens a socket for listing TCP sockets. It keeps showing the network namespace in which it was
// opened.
[[nodiscard]] Result<Fd> openSocketTable();
// The TCP ports that accept connections to this IPv4 address, or with "" to any address.
[[nodiscard]] Result<std::set<int>> listeningPorts(const Fd& table, const std::string& ip);
// Whether a TCP connection to one of these addresses has bytes that nobody has read.
bool hasUnreadBytes(const Fd& table, const std::set<std::string>& ips);
// The local and the peer's port of each TCP connection that has received bytes, and sent no answer,
// or whose answer waits for a slow reader.
std::set<std::pair<int, int>> unansweredConnections(const Fd& table);

// The Unix sockets that are bound to a path, and the server's ends of their connections.
struct NamedSocket {
  std::string path;
  uint32_t peer = 0;  // the inode of the client's end
};
std::vector<NamedSocket> namedUnixSockets(const Fd& table);

// `name` is a path below /proc/sys/net/ipv4, in the caller's network.
[[nodiscard]] Result<void> setIpv4Option(const std::string& name, std::string_view value);

}  // namespace cctl::shim

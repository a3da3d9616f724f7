// The few requests of rtnetlink(7) and sock_diag(7) that a container's network needs. Running `ip`
// for them would slow every start down. Each applies to the caller's network namespace.
#pragma once

#include <set>
#include <string>

#include "base/fd.h"
#include "base/result.h"

namespace cctl::shim {

// Both ends get the same name.
[[nodiscard]] Result<void> addVethPair(const std::string& name, const Fd& peer_network);
[[nodiscard]] Result<void> addAddress(const std::string& interface, const std::string& ip,
                                      int prefix_length);
[[nodiscard]] Result<void> bringUp(const std::string& interface);

struct KernelRoute {
  std::string destination;
  int prefix_length = 32;
  std::string interface;
  std::string gateway{};
  bool before_local = false;  // it takes precedence over the namespace's own addresses
};
[[nodiscard]] Result<void> addRoute(const KernelRoute& route);

// It keeps showing the namespace in which it was opened.
[[nodiscard]] Result<Fd> openSocketTable();
// The TCP ports that accept connections to this IPv4 address.
[[nodiscard]] Result<std::set<int>> listeningPorts(const Fd& table, const std::string& ip);

}  // namespace cctl::shim

// Recognizes a host that another cluster uses, and says how to share it.
//
// No message here offers a purge. Even a host without services may hold the registry or the data of
// a running cluster.
#pragma once

#include <optional>
#include <string>

#include "ops/fleet/host_pool.h"
#include "transport/bootstrap.h"

namespace cctl::ops {

// The names under which a root was bootstrapped. Both are empty if it has no shim.
struct RootOwner {
  std::string cluster{};
  std::string host{};
  bool may_be_copy = false;  // its machine ID or its address has changed since
};
RootOwner ownerOfRoot(const ssh::HostProbe& probe);

// kRefused if `root` belongs to another cluster, or to another host of this one.
[[nodiscard]] Result<void> checkRootOwner(const Inventory& inventory, const HostName& host,
                                          const std::string& root, const RootOwner& owner);

// Runs a script that changes nothing, as the shim's user. It needs no shim. Returns the lines that
// start with "= ", without that mark.
[[nodiscard]] Result<std::vector<std::string>> inspectHost(const HostPool& hosts,
                                                           HostConnection& host,
                                                           const std::string& script,
                                                           std::vector<std::string> arguments);

// The process on a TCP port. The fields are empty unless it is an instance of some cluster.
struct PortListener {
  std::string instance{};
  std::string root{};
  std::string cluster{};
};
// nullopt if nothing listens, or if the host runs no scripts for this login.
std::optional<PortListener> findListener(const HostPool& hosts, HostConnection& host, int port);

// What follows "it needs this port, and": who has the port, and what to do.
std::string describeListener(const Inventory& inventory, const PortListener& listener, int port,
                             bool is_udp);

}  // namespace cctl::ops

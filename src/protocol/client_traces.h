// The clients of a service that a list of open connections does not show (PROTOCOL.md,
// "client-traces"): watches on the naming socket, and connections that have already ended.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

struct WatchersRequest {
  std::string service;
};
// A process with an open watch or a recent lookup. Those of clusterctl itself are not listed.
struct NamingWatcher {
  int pid = 0;
  std::string command{};
  std::optional<InstanceRef> instance{};  // that it belongs to
  bool only_looked_up = false;
};
struct WatchersReply {
  std::vector<NamingWatcher> watchers{};
};

// Also makes the shim note its own checks for a while, so that later replies can list them.
struct TracesRequest {
  std::string service;
  std::vector<std::string> to{};  // "ADDRESS:PORT" of its instances on all hosts
};
// Each end is "ADDRESS:PORT".
struct ConnectionEnds {
  std::string client;
  std::string server;
  auto operator<=>(const ConnectionEnds&) const = default;
};
struct ServedPort {
  int index = 0;
  std::string name{};
  int number = 0;
  bool is_checked_by_command = false;  // whose connections look like those of any local client
};
struct TracesReply {
  std::vector<ServedPort> ports{};  // of the service's instances on this host
  // To those ports, or to one of `to`. The kernel keeps an ended connection for a minute, on the
  // host that closed it first.
  std::vector<ConnectionEnds> open{};
  std::vector<ConnectionEnds> ended{};
  std::vector<ConnectionEnds> checks{};  // that this shim has made
};

CCTL_DECLARE_REQUEST(WatchersRequest);
CCTL_DECLARE_REQUEST(TracesRequest);
CCTL_DECLARE_REPLY(WatchersReply);
CCTL_DECLARE_REPLY(TracesReply);

}  // namespace cctl::protocol

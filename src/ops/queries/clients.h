// Who is connected to a service now, over all hosts: asked of the hosts where it runs, and of every
// host for the process at the other end.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "ops/core/operation.h"
#include "ops/queries/client.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {

struct SeenClient {
  Client client;
  int connections = 0;  // the most at one time; of short connections, all
  WallTime first{};
  WallTime last{};
};

struct ClientsRequest {
  ServiceName service;
  Millis watch{0};  // looks again and again for so long: a client may connect once an hour
};

struct ClientsOutcome {
  std::vector<SeenClient> clients;  // those of the service itself are left out, and health checks
  HostErrors unknown;               // hosts that could not be asked
  bool interrupted = false;         // the watch was ended by Ctrl-C: what was seen until then
  Millis watched{0};
  std::vector<Watcher> watchers{};  // at the end, and not of its own application
};

// Every two looks are `kLookEvery` apart; see short_connections.h for the rest. `on_new` is
// told of each client when it is first seen. Fails only when no host at all can be asked.
constexpr Millis kLookEvery{500};
[[nodiscard]] Result<ClientsOutcome> findClients(
    Operation& operation, const ClientsRequest& request,
    const std::function<void(const SeenClient&)>& on_new = {});

// One look at what the hosts answered, joined: pure.
struct HostConnections {
  HostName host;
  std::string address;  // that it is known by
  int shim_pid = 0;
  std::vector<protocol::TcpConnection> to_service;  // to the service's ports, there
  std::vector<protocol::TcpConnection> from_here;   // of any process, to the service's addresses
  bool far_ends_known = false;                      // from_here is what it answered
  // As to_service, after all hosts had been asked for the far ends. What has none on a host that
  // answered, and is still there, comes from where its shim does not see it: from a container, say.
  std::vector<protocol::TcpConnection> still_there;
};
std::vector<Client> joinConnections(const ServiceName& service,
                                    const std::vector<HostConnections>& hosts);

}  // namespace cctl::ops

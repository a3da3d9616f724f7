// Counts the connections to a service that begin and end between two looks of `clients --for`.
//
// The kernel keeps the two ends of such a connection, but not its process. So a client is only a
// host or an address. Each shim lists its own checks, which are subtracted. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "ops/queries/client.h"
#include "protocol/client_traces.h"

namespace cctl::ops {

struct HostTraces {
  std::vector<std::string> addresses{};          // the published one first
  std::optional<protocol::TracesReply> reply{};  // nullopt: its checks are not known
};
using Traces = std::map<HostName, HostTraces>;

// For TracesRequest::to.
std::vector<std::string> servedAddresses(const Traces& traces);

class ShortConnections {
 public:
  explicit ShortConnections(ServiceName service) : service_(std::move(service)) {}

  // Returns one client for each connection that the previous call found. They wait for one call
  // because a host may have answered just before its check. The first call is only the baseline.
  std::vector<Client> take(const Traces& traces);

 private:
  // A connection over loopback has the host in its key.
  using Key = std::pair<HostName, protocol::ConnectionEnds>;

  const ServiceName service_;
  std::set<HostName> answered_;  // at the previous call
  std::set<Key> listed_;         // by those hosts
  std::map<Key, Client> pending_;
};

}  // namespace cctl::ops

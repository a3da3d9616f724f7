// The decisions about the links of a host. Pure.
#pragma once

#include <map>
#include <string_view>
#include <vector>

#include "model/core/endpoint.h"
#include "protocol/forwarder.h"

namespace cctl::shim {

// By local port. Generations that share a link may differ in `wait`, and the longest applies.
// A chosen port leads where its newest claim says.
std::map<int, protocol::Link> mergeLinks(const std::vector<protocol::Link>& links);

// Whether both lead to the same endpoints, whichever services have them.
bool haveSameTarget(const protocol::Link& a, const protocol::Link& b);

struct Destination {
  InstanceId instance;
  HostName host;
  protocol::TcpAddress address;
  bool is_silent = false;  // see Endpoint::silent
  std::string zone{};      // see Endpoint::spread
};

// Where new connections of a link on `host` may go. For a replica set, `endpoints` is its primary.
// A link that can reach no ready instance uses the degraded ones.
std::vector<Destination> readyDestinations(const protocol::Link& link, std::string_view host,
                                           const std::vector<Endpoint>& endpoints);

// The order in which a link prefers destinations that have equally many of its connections. It
// differs from host to host, so that clients with one connection each spread over the instances.
void sortByPreference(const protocol::Link& link, std::string_view host,
                      std::vector<Destination>& destinations);

// Divides the connections of a link that prefers its zone. That zone keeps its share of the
// destinations, divided by its share of the clients, and at most all. The rest goes to the zones
// with more destinations than their own clients need. `clients` are the endpoints of the link's own
// service; a job has none, and stays in its zone if it can. Empty if the link prefers no zone.
std::vector<protocol::ZoneShare> shareAmongZones(const protocol::Link& link,
                                                 const std::vector<Destination>& destinations,
                                                 const std::vector<Endpoint>& clients);

// Whether the list has an endpoint for this link, in any state.
bool hasEndpoint(const protocol::Link& link, const std::vector<Endpoint>& endpoints);

}  // namespace cctl::shim

// Asks the proxies of the ingress what they have counted.
#pragma once

#include "ops/core/operation.h"
#include "protocol/traffic.h"

namespace cctl::ops {

std::vector<HostName> proxyHostsOf(const Inventory& inventory);

// Asks each proxy for its counters. Omits the hosts that do not answer.
std::map<HostName, protocol::TrafficReply> askProxies(Operation& operation,
                                                      const std::vector<HostName>& hosts,
                                                      const protocol::TrafficRequest& request);
// The sum of those proxies' counters.
protocol::TrafficReply totalTraffic(Operation& operation, const std::vector<HostName>& hosts,
                                    const protocol::TrafficRequest& request);

// An endpoint's address in the form of ServerTraffic::address.
inline std::string serverAddress(const std::string& address, int port) {
  return fmt::format("{}:{}", address, port);
}

}  // namespace cctl::ops

// Asks the proxies of the ingress what they have counted.
#pragma once

#include "ops/core/operation.h"
#include "protocol/traffic.h"

namespace cctl::ops {

std::vector<HostName> proxyHostsOf(const Inventory& inventory);

// Omits the hosts that do not answer.
std::map<HostName, protocol::TrafficReply> askProxies(Operation& operation,
                                                      const std::vector<HostName>& hosts,
                                                      const protocol::TrafficRequest& request);
// The same, added up.
protocol::TrafficReply totalTraffic(Operation& operation, const std::vector<HostName>& hosts,
                                    const protocol::TrafficRequest& request);

// As ServerTraffic::address has it.
inline std::string serverAddress(const std::string& address, int port) {
  return fmt::format("{}:{}", address, port);
}

}  // namespace cctl::ops

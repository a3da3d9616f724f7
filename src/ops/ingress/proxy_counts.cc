#include "ops/ingress/proxy_counts.h"

#include "ops/core/probe.h"

namespace cctl::ops {

std::vector<HostName> proxyHostsOf(const Inventory& inventory) {
  return inventory.ingress ? inventory.ingress->hosts : std::vector<HostName>();
}

std::map<HostName, protocol::TrafficReply> askProxies(Operation& operation,
                                                      const std::vector<HostName>& hosts,
                                                      const protocol::TrafficRequest& request) {
  operation.fleet.begin(hosts, Need::kShim);
  auto replies =
      forEachOf<protocol::TrafficReply>(operation.fleet, hosts, [&](const HostName& host) {
        return askHost<protocol::TrafficReply>(operation.fleet, host, request, operation.cancel);
      });
  std::map<HostName, protocol::TrafficReply> by_host;
  for (size_t i = 0; i < hosts.size(); ++i)
    if (replies[i]) by_host.emplace(hosts[i], std::move(*replies[i]));
  return by_host;
}

protocol::TrafficReply totalTraffic(Operation& operation, const std::vector<HostName>& hosts,
                                    const protocol::TrafficRequest& request) {
  std::vector<protocol::TrafficReply> replies;
  for (auto& [host, reply] : askProxies(operation, hosts, request))
    replies.push_back(std::move(reply));
  return protocol::sumTraffic(replies);
}

}  // namespace cctl::ops

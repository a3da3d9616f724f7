#include "ops/effects/stopped_links.h"

#include <algorithm>
#include <set>

#include "ops/core/probe.h"
#include "ops/state/records.h"
#include "protocol/links.h"

namespace cctl::ops {

void pushStopToLinks(Operation& operation, const ServiceName& service) {
  const auto fails_now = [&](const ServiceLink& link) {
    return link.target == service && !link.waits_if_stopped;
  };
  std::set<HostName> of_clients;
  for (const auto& [client, manifest] : operation.inventory().services) {
    if (std::ranges::none_of(manifest.links, fails_now)) continue;
    const Desired desired = readDesired(operation.registers, client).value_or(Desired());
    for (const auto& [index, host] : desired.placement) of_clients.emplace(host);
  }
  std::vector<HostName> hosts = allHosts(operation.inventory());
  std::erase_if(hosts, [&](const HostName& host) {
    return !of_clients.contains(host) || operation.deaf.contains(host);
  });
  if (hosts.empty()) return;
  const auto published = readEndpoints(operation.registers, service);
  if (!published) return;
  operation.fleet.begin(hosts, Need::kShim);
  callEach(operation, connectedOf(operation.fleet, hosts), [&](const HostConnection&) {
    return protocol::LinksStoppedRequest{service.str(), published->revision};
  });
}

}  // namespace cctl::ops

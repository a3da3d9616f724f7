#include "ops/ports/peers.h"

#include <algorithm>

#include "model/config/defaults.h"
#include "ops/checkout/checkout.h"
#include "ops/core/probe.h"
#include "ops/ports/exposure.h"
#include "protocol/cluster_facts.h"

namespace cctl::ops {

void pushPeers(Operation& operation, const std::vector<HostName>& concerned) {
  const Inventory& inventory = operation.inventory();
  protocol::PeersRequest peers;
  bool has_such_port = false;
  for (const auto& [name, manifest] : inventory.services) {
    if (std::ranges::none_of(manifest.ports, std::bind_front(isGuardedPort, std::cref(manifest))))
      continue;
    has_such_port = true;
    if (isInternal(inventory, manifest)) peers.services.push_back(name.str());
  }
  if (!has_such_port) return;
  const auto is_public = [](const HostConnection* host) {
    return std::ranges::any_of(host->hello.addresses, isPublicAddress);
  };
  std::vector<HostName> known = concerned;
  operation.fleet.begin(inventory.registry_hosts, Need::kShim);
  known.push_back(operation.fleet.awaitFirst(inventory.registry_hosts));
  if (std::ranges::none_of(connectedOf(operation.fleet, known), is_public) ||
      !checkoutApplies(operation, CheckoutUse::kIfCurrent))
    return;

  for (const auto& [name, host] : inventory.hosts) {
    std::vector<std::string>& addresses = peers.hosts[name.str()];
    if (const auto published = host.publishedAddress(); published && isPublicAddress(*published))
      addresses.push_back(*published);
  }
  operation.fleet.begin(inventory.host_order, Need::kShim);
  const std::vector<HostConnection*> hosts = connectedOf(operation.fleet, inventory.host_order);
  for (const HostConnection* host : hosts) {
    std::vector<std::string>& addresses = peers.hosts[host->name.str()];
    std::vector<std::string> own = host->hello.addresses;
    own.push_back(host->published_address);
    for (const std::string& address : own)
      if (isPublicAddress(address) && std::ranges::count(addresses, address) == 0)
        addresses.push_back(address);
    // Its packets may arrive from a NAT gateway, whose address nobody knows.
    if (addresses.empty()) peers.services.clear();
  }
  const auto replies = callEach(
      operation, hosts, [&](const HostConnection&) -> const auto& { return peers; },
      operation.cancel);
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!replies[i])
      operation.warnOnce(hosts[i]->name.str(),
                         "its containers do not know the cluster's hosts; run 'clusterctl sync': " +
                             replies[i].error().message);
}

}  // namespace cctl::ops

#include "ops/commands/deploy_network.h"

#include <algorithm>

#include "model/core/node_set.h"
#include "model/render/links.h"
#include "ops/core/probe.h"
#include "ops/plan/exposure.h"
#include "ops/state/records.h"

namespace cctl::ops {
namespace {

bool hasPublicAddress(const HostConnection* host) {
  return std::ranges::any_of(host->hello.addresses, isPublicAddress);
}

Result<std::vector<HostName>> hostsAfter(const Deployment& d, const Intent& intent,
                                         const ServiceName& service) {
  if (service == d.request.service) return hostsOf(intent.instances);
  CCTL_TRY(const Desired desired, readDesired(d.operation.registers, service));
  return hostsOf(placementOf(service, desired));
}

// One instance stands for all, and `doctor` lists the others.
Result<void> warnIfExposed(Operation& operation, const Manifest& manifest) {
  CCTL_TRY(const ServiceEndpoints published, readEndpoints(operation.registers, manifest.service));
  for (const Endpoint& endpoint : published.endpoints) {
    const Result<HostConnection*> host = operation.fleet.await(endpoint.host);
    if (!host || !hasPublicAddress(*host)) continue;
    CCTL_TRY(const auto reply,
             askHost<protocol::DoctorReply>(operation.fleet, endpoint.host,
                                            protocol::DoctorRequest{}, operation.cancel));
    for (const std::string& text :
         describeExposedPorts(manifest, {endpoint.ports.begin(), endpoint.ports.end()},
                              {(*host)->hello.addresses, reply.listeners}))
      operation.warnOnce(endpoint.host.str(), text);
    break;
  }
  return {};
}

}  // namespace

Result<void> checkLocalLinksHold(const Deployment& d, const Intent& intent) {
  const Inventory& inventory = d.inventory;
  for (const auto& [client, manifest] : inventory.services)
    for (const ServiceLink& link : manifest.links) {
      if ((client != d.request.service && link.target != d.request.service) ||
          !leadsToLocalPort(inventory, link) ||
          (d.has_siblings &&
           inventory.applicationOf(client) == inventory.applicationOf(link.target)))
        continue;
      CCTL_TRY(std::vector<HostName> apart, hostsAfter(d, intent, client));
      CCTL_TRY(const std::vector<HostName> served, hostsAfter(d, intent, link.target));
      for (const HostName& host : served) std::erase(apart, host);
      if (!served.empty() && !apart.empty())
        return fail(Code::kRefused,
                    "nothing was changed: {0} links to a local port of {1}, and would run without "
                    "it on {2}; 'clusterctl apply' changes both",
                    client, link.target, foldNames(apart));
    }
  return {};
}

void warnOfExposedPorts(const Deployment& d, const Intent& intent) {
  const Inventory& inventory = d.operation.inventory();
  std::set<const Manifest*> internal;
  if (isInternal(inventory, d.manifest) && std::ranges::any_of(d.targets(intent), hasPublicAddress))
    internal.insert(&d.manifest);
  for (const ServiceLink& link : d.manifest.links)
    if (const Manifest* target = inventory.findService(link.target);
        target != nullptr && isInternal(inventory, *target))
      internal.insert(target);
  for (const Manifest* manifest : internal)
    std::ignore = warnIfExposed(d.operation, *manifest);  // the deploy itself has succeeded
}

}  // namespace cctl::ops

#include "ops/change/observe_replica_set.h"

#include <algorithm>

#include "model/core/primary.h"
#include "model/render/links.h"
#include "ops/core/probe.h"
#include "ops/rendering/deployed.h"

namespace cctl::ops {
namespace {

// Only its hosts know what a link without `instance` has become. An unreachable one may follow.
Result<void> addClientOfReplicaSet(Operation& operation, const ServiceName& client,
                                   const std::string& name, ReplicaSetLinks& found) {
  CCTL_TRY(const Desired desired, readDesired(operation.registers, client));
  for (const Placed& where : placementOf(client, desired)) {
    if (!operation.inventory().hosts.contains(where.host)) continue;
    operation.fleet.begin({where.host}, Need::kShim);
    const auto spec = generationOn(operation, where, 0);
    if (!spec) continue;
    for (const protocol::Link& link : spec->links)
      if (link.name == name) (link.instance ? found.pinned : found.following).insert(client);
    if (!isOpen(desired) && desired.targets.behind.empty()) return {};  // all are alike
  }
  if (!desired.placement.empty() && !found.pinned.contains(client)) found.following.insert(client);
  return {};
}

}  // namespace

Result<ReplicaSetLinks> observeReplicaSetLinks(Operation& operation, const Planned& planned) {
  ReplicaSetLinks found;
  for (const ServiceLink& link : planned.intent.manifest().links) {
    if (!followsPrimary(*planned.intent.setting.inventory, link, {})) continue;
    CCTL_TRY(const ServiceEndpoints published, readEndpoints(operation.registers, link.target));
    if (published.endpoints.size() > 1 && primaryProbeOf(published.endpoints).empty())
      found.unprepared.insert(link.target);
  }
  if (!planned.intent.members) return found;
  CCTL_TRY(const ServiceMap* deployed, servicesAsDeployed(operation));
  for (const auto& [client, manifest] : *deployed)
    for (const ServiceLink& link : manifest.links)
      if (link.target == planned.intent.service() && !link.instance)
        CCTL_CHECK(addClientOfReplicaSet(operation, client, link.name, found));
  return found;
}

}  // namespace cctl::ops

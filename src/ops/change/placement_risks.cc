#include "ops/change/placement_risks.h"

#include <algorithm>

#include "ops/core/probe.h"
#include "ops/engine/data_copy.h"
#include "ops/plan/storage_warnings.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

// Whether a worker's host still has its sshd. A server loses its clients with its endpoint.
bool answersHost(Operation& operation, const HostName& asking, const Endpoint& endpoint) {
  if (!endpoint.ports.empty()) return false;
  const protocol::ReachRequest request{
      endpoint.address, {operation.inventory().hosts.at(asking).ssh.port.value_or(22)}};
  const auto reply =
      askHost<protocol::ReachReply>(operation.fleet, asking, request, operation.cancel);
  return reply && !reply->answering.empty();
}

}  // namespace

bool hasFilesAt(Operation& operation, const Placement& instances) {
  return std::ranges::any_of(instances, [&](const Placed& one) {
    if (!operation.inventory().hosts.contains(one.host)) return false;
    operation.fleet.begin({one.host}, Need::kShim);
    const auto found = inspectData(operation, one.host, {operation.ref(one.instance)});
    return found && !found->storage.filled.empty();
  });
}

bool wouldSplitData(Operation& operation, const Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  const Placement before = placementOf(manifest.service, planned.snapshot.desired);
  return before.size() == 1 && planned.intent.instances.size() > 1 && !manifest.routes.empty() &&
         !manifest.isReplicaSet() && keepsFiles(manifest) && hasFilesAt(operation, before);
}

std::set<HostName> findUnlistedHosts(Operation& operation, const Planned& planned) {
  const auto& [intent, snapshot, plan] = planned;
  std::set<HostName> hosts;
  for (const auto& [id, host] : placementOf(intent.service(), snapshot.desired)) {
    if (operation.inventory().hosts.contains(host) || snapshot.desired.held.contains(id.index))
      continue;
    const Endpoint* endpoint = snapshot.endpointOf(id.index);
    // A job has no address to try.
    if ((intent.manifest().isJob() && !intent.manifest().isTask()) ||
        (endpoint != nullptr && endpoint->host == host && !intent.hosts.empty() &&
         answersHost(operation, intent.hosts.front(), *endpoint)))
      hosts.insert(host);
  }
  return hosts;
}

Placement findLeavingFiles(Operation& operation, const Planned& planned) {
  Placement leaving;
  if (planned.intent.stateful || !keepsFiles(planned.intent.manifest())) return leaving;
  for (const Move& move : planned.moves())
    if (!planned.intent.skips(move.from) && hasFilesAt(operation, {{move.id, move.from}}))
      leaving.push_back({move.id, move.from});
  return leaving;
}

}  // namespace cctl::ops

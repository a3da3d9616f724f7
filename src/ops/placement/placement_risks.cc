#include "ops/placement/placement_risks.h"

#include "ops/core/probe.h"
#include "ops/data/storage_warnings.h"
#include "ops/state/operator_state.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

// Whether the host of a service without ports still accepts connections to sshd. A service with
// ports needs no such check, because removing its endpoint ends its work.
bool answersHost(Operation& operation, const HostName& asking, const Endpoint& endpoint) {
  if (!endpoint.ports.empty()) return false;
  const protocol::ReachRequest request{
      endpoint.address, {operation.inventory().hosts.at(asking).ssh.port.value_or(22)}};
  const auto reply =
      askHost<protocol::ReachReply>(operation.fleet, asking, request, operation.cancel);
  return reply && !reply->answering.empty();
}

}  // namespace

std::string findSplitFiles(FileSurvey& survey, const Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  const Placement before = placementOf(manifest.service, planned.snapshot.desired);
  const bool splits = before.size() == 1 && planned.wholePlacement().size() > 1 &&
                      !manifest.routes.empty() && !manifest.isReplicaSet() && keepsFiles(manifest);
  return splits ? survey.nameFiles(before, lastingPathsOf(manifest)) : "";
}

std::set<HostName> findUnlistedHosts(Operation& operation, const Planned& planned) {
  const auto& [intent, snapshot, plan] = planned;
  std::set<HostName> hosts;
  for (const auto& [id, host] : placementOf(intent.service(), snapshot.desired)) {
    if (operation.inventory().hosts.contains(host) || isStopped(snapshot.desired, id.index))
      continue;
    const Endpoint* endpoint = snapshot.endpointOf(id.index);
    // A job has no endpoint whose address could be tried, so assume that it still runs.
    if ((intent.manifest().isJob() && !intent.manifest().isTask()) ||
        (endpoint != nullptr && endpoint->host == host && !intent.hosts.empty() &&
         answersHost(operation, intent.hosts.front(), *endpoint)))
      hosts.insert(host);
  }
  return hosts;
}

std::map<InstanceId, std::string> findLeavingFiles(FileSurvey& survey, const Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  std::map<InstanceId, std::string> leaving;
  if (planned.intent.stateful || !keepsFiles(manifest)) return leaving;
  for (const Move& move : planned.moves())
    if (std::string files = survey.nameFiles({{move.id, move.from}}, lastingPathsOf(manifest));
        !files.empty())
      leaving[move.id] = std::move(files);
  return leaving;
}

}  // namespace cctl::ops

#include "ops/placement/placement_risks.h"

#include "model/config/unset_keys.h"
#include "ops/core/probe.h"
#include "ops/data/storage_warnings.h"
#include "ops/plan/handovers.h"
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
  if (planned.intent.stateful) return leaving;
  for (const Move& move : planned.moves()) {
    const Placed from{move.id, move.from};
    std::string files;
    if (keepsFiles(manifest))
      files = survey.nameFiles({from}, lastingPathsOf(manifest));
    else if (mayHideState(manifest) && hasDataAt(from, planned.snapshot.generations()))
      files = survey.nameFilesBeside(from, manifest.shared);
    if (!files.empty()) leaving[move.id] = std::move(files);
  }
  return leaving;
}

bool markLastingFiles(Operation& operation, Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  if (!mayHideState(manifest) || setsKey(manifest, "upgrade.order")) return false;
  const Placement overlapping = overlappingIn(planned.plan);
  std::vector<ObservedInstance*> old;
  for (ObservedInstance& one : planned.snapshot.compared)
    if (one.has_data && std::ranges::count(overlapping, Placed{one.id, one.host}) > 0)
      old.push_back(&one);
  operation.runtime().forEach(old.size(), operation.fleet.forks(), [&](size_t i) {
    FileSurvey survey(operation);
    // A directory that cannot be inspected is not known to be free of them.
    old[i]->has_lasting_files =
        !survey.nameFilesBeside({old[i]->id, old[i]->host}, manifest.shared).empty() ||
        !survey.failures().empty();
  });
  return std::ranges::any_of(old, &ObservedInstance::has_lasting_files);
}

}  // namespace cctl::ops

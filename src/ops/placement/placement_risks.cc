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

// What only the old process can save, unless the manifest has chosen the order of its upgrades.
std::string nameUnsavedData(const Manifest& manifest, const ObservedInstance& one) {
  return one.saves_at_stop && !setsKey(manifest, "upgrade.order")
             ? fmt::format("the keys that its server saves on {} when it stops", one.host)
             : "";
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

std::string nameLeavingFiles(FileSurvey& survey, const Manifest& manifest, const Placed& from,
                             const std::vector<ObservedInstance>& observed) {
  if (keepsFiles(manifest)) return survey.nameFilesAtRisk(from, lastingPathsOf(manifest));
  if (!mayHideState(manifest)) return "";
  std::string files =
      hasDataAt(from, observed) ? survey.nameFilesBeside(from, manifest.shared) : "";
  for (const ObservedInstance& one : observed)
    if (files.empty() && Placed{one.id, one.host} == from) files = nameUnsavedData(manifest, one);
  return files;
}

std::map<InstanceId, std::string> findLeavingFiles(FileSurvey& survey, const Planned& planned) {
  std::map<InstanceId, std::string> leaving;
  if (planned.intent.stateful) return leaving;
  for (const Move& move : planned.moves())
    if (std::string files = nameLeavingFiles(survey, planned.intent.manifest(),
                                             {move.id, move.from}, planned.snapshot.generations());
        !files.empty())
      leaving[move.id] = std::move(files);
  return leaving;
}

std::string markLastingFiles(Operation& operation, Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  if (!mayHideState(manifest) || setsKey(manifest, "upgrade.order")) return "";
  const Placement overlapping = overlappingIn(planned.plan);
  std::vector<ObservedInstance*> old;
  for (ObservedInstance& one : planned.snapshot.compared)
    if ((one.has_data || one.saves_at_stop) &&
        std::ranges::contains(overlapping, Placed{one.id, one.host}))
      old.push_back(&one);
  std::vector<std::string> files(old.size());
  operation.runtime().forEach(old.size(), operation.fleet.forks(), [&](size_t i) {
    FileSurvey survey(operation);
    files[i] = survey.nameFilesBeside({old[i]->id, old[i]->host}, manifest.shared);
    if (files[i].empty()) files[i] = nameUnsavedData(manifest, *old[i]);
    if (files[i].empty() && !survey.failures().empty())
      files[i] = fmt::format("those on {}, which cannot be inspected", old[i]->host);
    old[i]->has_lasting_files = !files[i].empty();
  });
  std::erase(files, "");
  return files.empty() ? "" : files.front();
}

}  // namespace cctl::ops

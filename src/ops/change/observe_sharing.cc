#include "ops/change/observe_sharing.h"

#include <algorithm>

#include "ops/artifacts/specs.h"
#include "ops/core/observe.h"
#include "ops/data/storage_warnings.h"
#include "ops/guests/guest_plans.h"
#include "ops/guests/guests.h"
#include "ops/guests/observe_guests.h"
#include "ops/rendering/deployed.h"

namespace cctl::ops {
namespace {

// The deployed spec, if the manifest has been edited since. Otherwise nullopt.
std::optional<Spec> specBeforeEdit(Operation& operation, const Snapshot& snapshot) {
  const Desired& desired = snapshot.desired;
  if (desired.spec_digest.empty()) return std::nullopt;
  return fetchSpecIfEdited(operation, snapshot.service, Version(desired.version),
                           desired.spec_digest)
      .value_or(std::nullopt);
}

std::string findOwnFiles(Operation& operation, FileSurvey& survey, const Planned& planned) {
  const std::optional<Spec> before = specBeforeEdit(operation, planned.snapshot);
  if (!before) return "";
  return survey.nameFiles(placementOf(planned.intent.service(), planned.snapshot.desired),
                          lastingPathsOf(before->manifest));
}

// Adds the guests of this data, and the services that mount it by its path. Those on a lost host do
// not count, because they are given up with it.
Result<void> addUsersOfData(Operation& operation, const Placed& data, bool leaves,
                            SeenSharing& seen) {
  CCTL_TRY(const auto all, readAllDesired(operation.registers));
  seen.guests = guestsOf(all, data.instance.service);
  if (operation.inventory().findHost(data.host) == nullptr) return {};
  const Result<HostConnection*> host = operation.fleet.await(data.host);
  if (!host) return {};
  for (const ServiceName& guest : seen.guests) {
    CCTL_TRY(const Snapshot snapshot, observeService(operation, guest, std::vector{data.host}));
    for (const ObservedInstance& one : snapshot.generations())
      if (one.job_runs) seen.running_jobs.push_back(one.id);
  }
  if (!leaves) return {};
  // a copy, so that the caller caches no manifest that it may change
  Operation observer = operation;
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(observer));
  for (const auto& [service, desired] : all) {
    if (service == data.instance.service || !services->contains(service)) continue;
    const std::string lines =
        linesInPlaceOfMounts(services->at(service), data.instance, (*host)->root);
    for (const Placed& one : placementOf(service, desired))
      if (!lines.empty() && one.host == data.host && !isStopped(desired, one.instance.index))
        seen.mounters.push_back({one, data.instance, (*host)->root, lines});
  }
  return {};
}

}  // namespace

Result<bool> awaitsOwner(Operation& operation, const Seen& known, const Planned& guest) {
  const ServiceName& owner = guest.intent.manifest().data_of;
  if (owner.empty()) return false;
  const HostName& home = guest.intent.instances.front().host;
  if (!guest.snapshot.generations().empty() || guest.intent.skips(home)) return false;
  if (const auto seen = known.services.find(owner);
      seen != known.services.end() && seen->second.plan)
    return !seen->second.plan->planned.intent.awaiting_restore.empty();
  CCTL_TRY(const Snapshot snapshot, observeService(operation, owner, std::vector{home}));
  return snapshot.hosts.contains(home) && snapshot.current(home, 0) == nullptr;
}

Result<SeenSharing> observeSharing(Operation& operation, FileSurvey& survey,
                                   const WantedService& wanted, const Planned& planned,
                                   const std::set<ServiceName>& scope) {
  const Intent& intent = planned.intent;
  const Manifest& manifest = intent.manifest();
  const Desired& desired = planned.snapshot.desired;
  SeenSharing seen;
  std::set<Placed> changed;
  for (const auto& [id, handover] : intent.handovers)
    if (intent.stateful) changed.insert({id, handover.from});
  if (const std::optional<Placed> data = dataChangedBy(planned)) changed.insert(*data);
  for (const Placed& data : changed)
    CCTL_CHECK(
        addUsersOfData(operation, data, std::ranges::count(intent.instances, data) == 0, seen));
  for (const Move& move : planned.moves())
    if (move.id.index == 0 && !seen.guests.empty() && !intent.skips(move.to))
      seen.guests_fit = checkGuestsFit(operation, {move.id, move.to}, scope);
  if (!wanted.from_checkout) return seen;
  if (manifest.isGuest() && desired.data_of.empty())
    seen.own_files = findOwnFiles(operation, survey, planned);
  if (intent.instances.size() > 1 && !manifest.routes.empty() && !manifest.isReplicaSet() &&
      keepsFiles(manifest)) {
    const std::optional<Spec> before = specBeforeEdit(operation, planned.snapshot);
    seen.gets_separate_files =
        desired.placement.size() < 2 ||
        (before && (!keepsFiles(before->manifest) || before->manifest.routes.empty()));
  }
  return seen;
}

}  // namespace cctl::ops

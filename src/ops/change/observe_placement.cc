#include "ops/change/observe_placement.h"

#include <algorithm>
#include "model/render/render.h"
#include "ops/advice/remedies_fixed.h"
#include "ops/artifacts/specs.h"
#include "ops/core/observe.h"
#include "ops/core/recent_reads.h"
#include "ops/data/data_copy.h"
#include "ops/guests/guests.h"
#include "ops/placement/host_sizes.h"
#include "ops/placement/occupancy.h"
#include "ops/placement/scaling.h"
#include "ops/plan/handovers.h"
#include "ops/plan/ownership.h"
#include "ops/plan/targets.h"
#include "ops/rendering/deployed.h"
#include "ops/secrets/secret_values.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

struct Placer {
  Operation& operation;
  const WantedService& wanted;
  const Placements& earlier;
  std::optional<int> scaled;
  std::optional<Occupancy> occupancy{};  // read when it is first needed
  std::vector<HostChoice> choices{};     // of the last placeBeside()
};

// It costs a read of every service.
Result<Occupancy*> occupancyFor(Placer& p) {
  if (p.occupancy) return &*p.occupancy;
  CCTL_TRY(
      const auto placed,
      RecentReads::get(p.operation.recent, &RecentReads::Entries::placements, [&] {
        return p.operation.specs->readAll(p.operation.registers).transform([](const auto& all) {
          return placementsOf(*all);
        });
      }));
  CCTL_TRY(const std::set<HostName> drained, readDrained(p.operation.registers));
  Placements placements = p.earlier;
  placements.insert(placed->begin(), placed->end());
  const Footprint own = footprintOf(p.wanted.manifest());
  Footprints footprints = readFootprints(p.operation, own.hasLimit());
  if (own.is_promised) {  // a refusal must not rest on edits that are not deployed
    Operation reader = p.operation;
    CCTL_TRY(const ServiceMap* deployed, servicesAsDeployed(reader));
    for (const auto& [service, manifest] : *deployed)
      footprints[service].memory = footprintOf(manifest).memory;
  }
  footprints[p.wanted.service] = own;
  for (const auto& [service, placement] : p.earlier)
    if (const Manifest* manifest = p.wanted.inventory->findService(service))
      footprints[service] = footprintOf(*manifest);
  return &p.occupancy.emplace(occupancyOf(footprints, placements, drained));
}

// Empty if no host has the deployed manifest, so that every limit counts as raised.
Footprint deployedFootprint(Placer& p, const Desired& desired) {
  const Manifest& manifest = p.wanted.manifest();
  if (p.wanted.isMove() || !footprintOf(manifest).hasLimit()) return footprintOf(manifest);
  if (desired.spec_digest.empty()) return {};
  const auto spec = fetchSpecIfEdited(p.operation, p.wanted.service, Version(desired.version),
                                      desired.spec_digest);
  if (!spec) return {};
  return footprintOf(*spec ? (*spec)->manifest
                           : p.operation.inventory().services.at(p.wanted.service));
}

// `after` has all instances of the service.
Result<void> checkShortages(Placer& p, const Desired& desired, const Placement& after) {
  const Manifest& manifest = p.wanted.manifest();
  const FootprintChange change{.service = p.wanted.service,
                               .before = placementOf(p.wanted.service, desired),
                               .old_footprint = deployedFootprint(p, desired),
                               .after = after,
                               .footprint = footprintOf(manifest)};
  std::vector<HostName> hosts = change.burdenedHosts();
  std::erase_if(hosts,
                [&](const HostName& host) { return !p.operation.inventory().findHost(host); });
  if (hosts.empty() || !(change.footprint.hasLimit() || manifest.place.count)) return {};
  // Without a limit, only a disk can be short, and the other services need not be read.
  Occupancy disks;
  CCTL_TRY(Occupancy * occupancy, change.footprint.hasLimit() ? occupancyFor(p) : &disks);
  measureHosts(p.operation, hosts, *occupancy);
  std::vector<Shortage> shortages = findShortages(*occupancy, change);
  if (!p.wanted.isRollback() && !p.wanted.restore)
    CCTL_CHECK(checkReservations(p.operation, p.wanted.service, shortages));
  if (!shortages.empty() && change.footprint.hasLimit() && !p.wanted.isMove()) {
    measureHosts(p.operation, allHosts(p.operation.inventory()), *occupancy);
    addReliefs(*p.wanted.inventory, *occupancy, change, shortages);
  }
  reportShortages(p.operation, p.wanted.service, shortages);
  return {};
}

// `down` hosts get a new instance only if no other host can take it.
Result<Placement> placeBeside(Placer& p, const Placement& before,
                              const std::set<HostName>& down = {}) {
  const Inventory& inventory = *p.wanted.inventory;
  const Manifest& manifest = p.wanted.manifest();
  std::set<HostName> without_secrets;
  const auto place = [&](const Occupancy& occupancy) {
    return placeAll({.inventory = inventory,
                     .manifest = manifest,
                     .occupancy = occupancy,
                     .approved = p.wanted.approved,
                     .is_deploy = true,
                     .scaled = p.scaled,
                     .without_secrets = without_secrets},
                    before);
  };
  // The other services decide only where new instances go.
  Result<Placing> placing = place(Occupancy());
  if (!placing || !placing->choices.empty()) {
    CCTL_TRY(Occupancy * occupancy, occupancyFor(p));
    CCTL_TRY(without_secrets,
             findHostsWithoutSecrets(p.operation, inventory, manifest, p.wanted.secretsFrom()));
    for (const HostName& host : down) occupancy->conditionOf(host).is_down = true;
    chooseBySize(p.operation, inventory, manifest, *occupancy, [&] {
      placing = place(*occupancy);
      return placing ? placing->chosenHosts() : std::vector<HostName>();
    });
  }
  if (!placing) return fail(placing.error());
  p.choices = std::move(placing->choices);
  return std::move(placing->placement);
}

// Those that a leader has marked, and that still do not answer. A command that may skip hosts needs
// no mark.
Result<std::set<HostName>> findDownHosts(Placer& p, const Placement& before) {
  CCTL_TRY(const std::set<HostName> marked, readDownHosts(p.operation.registers));
  std::vector<HostName> hosts = eligibleHosts(*p.wanted.inventory, p.wanted.manifest());
  hosts.append_range(hostsOf(before));
  const bool may_skip =
      p.wanted.options.skip_unreachable || p.wanted.manifest().upgrade.max_unreachable > 0;
  const std::vector<HostName> in_use = p.operation.fleet.inUse();
  std::erase_if(hosts, [&](const HostName& host) {
    return !marked.contains(host) && !(may_skip && std::ranges::count(in_use, host) > 0);
  });
  HostErrors errors;
  connectedOf(p.operation.fleet, hosts, errors);
  std::set<HostName> down;
  for (const auto& [host, error] : errors) {
    if (error.code == Code::kCancelled) return fail(error);
    down.insert(host);
  }
  return down;
}

DataCopies findCopies(Placer& p, const InstanceId& id, const DataOwners& owners) {
  DataCopies copies;
  std::vector<HostName> hosts = eligibleHosts(*p.wanted.inventory, p.wanted.manifest());
  if (const auto owner = owners.find(id.index); owner != owners.end()) {
    copies.recorded = owner->second;
    hosts.push_back(owner->second.host);
  }
  const auto found = forEachOf<protocol::DataInfo>(
      p.operation.fleet, hosts, [&](const HostName& name) -> Result<protocol::DataInfo> {
        CCTL_CHECK(p.operation.inventory().host(name.str()));
        return inspectData(p.operation, name, {p.operation.ref(id)});
      });
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!found[i]) copies.unreachable.insert(hosts[i]);
    if (found[i] && !found[i]->empty)
      copies.written[hosts[i]] = found[i]->written_at.value_or(WallTime());
  }
  return copies;
}

// Adds the owners of the instances that are placed anew to `before`, and places them there. If the
// owner is drained or no longer eligible, the data is moved from it.
Result<void> returnToData(Placer& p, std::set<HostName> given_up, NewPlacement& placement) {
  CCTL_TRY(const Occupancy* occupancy, occupancyFor(p));
  CCTL_TRY(const DataOwners owners, readDataOwners(p.operation.registers, p.wanted.service));
  CCTL_TRY(const bool is_retired, isRetired(p.operation.registers, p.wanted.service));
  Placement staying = placement.before;
  if (!p.wanted.manifest().place.count) {
    CCTL_TRY(placement.after,
             placeBeside(p, withReturningInstances(staying, placement.after, owners)));
  }
  const bool may_have_data = is_retired && owners.empty() && placement.before.empty();
  for (const Placed& one : instancesNotIn(placement.after, placement.before)) {
    DataCopies copies = findCopies(p, one.instance, owners);
    copies.may_have_data = may_have_data;
    if (p.operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
    const Result<std::optional<HostName>> owner = findDataOwner(one.instance, copies);
    if (!owner && !p.wanted.options.without_data) return fail(owner.error());
    if (!owner) {
      p.operation.warnOnce(one.instance.text(), fmt::format("gives up its data: {}", kWhatIsLost));
      given_up.merge(copies.unreachable);
    } else if (const std::optional<HostName>& host = *owner) {
      placement.before = withMoved(placement.before, {{one.instance, *host}});
      if (!occupancy->host(*host).condition.is_drained)
        staying = withMoved(staying, {{one.instance, *host}});
    }
  }
  if (!p.wanted.manifest().place.count) return {};
  CCTL_TRY(placement.after, placeBeside(p, staying, given_up));
  return {};
}

// Returns `usual.before` without the instances that a lower count removes. It removes none for a
// job, a stateful service or one that lists `peers`: placeAll() drops their highest indexes.
Result<Placement> withoutSurplus(Placer& p, const Desired& desired, const NewPlacement& usual) {
  const Manifest& manifest = p.wanted.manifest();
  const Inventory& inventory = *p.wanted.inventory;
  if (!manifest.place.count || usual.after.size() >= usual.before.size() || p.wanted.stateful ||
      manifest.isJob() || usesPeers(manifest, inventory.templates))
    return usual.before;
  CCTL_TRY(Snapshot snapshot, observeService(p.operation, p.wanted.service));
  snapshot.desired = desired;
  SurplusRules rules{manifest, usual.after.size(), inventory.services};
  rules.spread = spreadValuesOf(inventory, manifest, usual.before);
  const std::vector<HostName> eligible = eligibleHosts(inventory, manifest);
  for (const auto& [id, host] : usual.before)
    if (std::ranges::count(eligible, host) == 0) rules.must_leave.insert(id.index);
  for (const Placed& one : instancesNotIn(usual.before, usual.after))
    rules.preferred.insert(one.instance.index);
  CCTL_TRY(const Placement surplus, chooseSurplus(snapshot, rules));
  Placement staying = instancesNotIn(usual.before, surplus);
  if (const std::string text = crowdingAfter(usual.before, staying);
      !text.empty() && rules.must_leave.empty())
    p.operation.warnOnce(p.wanted.service.str(), text);
  return staying;
}

Result<NewPlacement> placeInstancesOf(Placer& p, const Desired& desired) {
  NewPlacement placement{placementOf(p.wanted.service, desired), {}};
  if (p.wanted.isMove()) {
    const std::string spec = specDigest(*p.wanted.inventory, p.wanted.manifest(), p.wanted.version);
    for (const auto& [index, host] : p.wanted.moves) {
      const RolloutTarget target = targetOf(desired, index);
      if (target.version != p.wanted.version.str() ||
          (!target.spec.empty() && target.spec != spec) ||
          target != targetOf(desired, p.wanted.moves.begin()->first))
        return fail(Code::kStalePlan, "{}: nothing was moved: {} was deployed meanwhile",
                    p.wanted.service, target.version);
      placement.after.push_back({{p.wanted.service, index}, host});
    }
    return placement;
  }
  if (const ServiceName& owner = p.wanted.manifest().data_of; !owner.empty()) {
    CCTL_TRY(const Desired deployed, readDesired(p.operation.registers, owner));
    CCTL_TRY(placement.after, placeGuest(p.wanted.manifest(), placement.before,
                                         p.earlier.contains(owner) ? p.earlier.at(owner)
                                                                   : placementOf(owner, deployed)));
    return placement;
  }
  CCTL_TRY(placement.after, placeBeside(p, placement.before));
  if (placement.after == placement.before) return placement;
  CCTL_TRY(const std::set<HostName> down, findDownHosts(p, placement.before));
  CCTL_TRY(const Placement staying, withoutSurplus(p, desired, placement));
  if (p.wanted.manifest().place.count && (!down.empty() || staying != placement.before)) {
    CCTL_TRY(placement.after, placeBeside(p, staying, down));
  }
  if (p.wanted.stateful && !instancesNotIn(placement.after, placement.before).empty())
    CCTL_CHECK(returnToData(p, down, placement));
  if (p.wanted.manifest().place.count)
    for (const HostChoice& choice : p.choices) reportChoice(p.operation, choice);
  return placement;
}

}  // namespace

Result<NewPlacement> observePlacement(Operation& operation, const WantedService& wanted,
                                      const Desired& desired, const Placements& earlier) {
  Placer placer{operation, wanted, earlier, scaledCount(desired, wanted.manifest())};
  if (const std::string why =
          placer.scaled && !wanted.isMove()
              ? whyNotScalable(*wanted.inventory, wanted.manifest(), *placer.scaled)
              : "";
      !why.empty())
    return fail(
        Code::kRefused,
        "{0}: nothing was changed: it is scaled to {1}, which this manifest does not allow, "
        "because {2}; run 'clusterctl scale {0} --reset' first, or change `place.count` too",
        wanted.service, *placer.scaled, why);
  CCTL_TRY(NewPlacement placement, placeInstancesOf(placer, desired));
  if (wanted.goal != Goal::kRollOut) return placement;
  const Placement whole =
      wanted.isMove() ? withMoved(placement.before, placement.after) : placement.after;
  CCTL_CHECK(checkShortages(placer, desired, whole));
  // A later step of the same command may meet them.
  if (!wanted.options.is_step &&
      (whole != placement.before ||
       specDigest(*wanted.inventory, wanted.manifest(), wanted.version) != desired.spec_digest))
    CCTL_CHECK(warnOfUnmetRules(operation, *wanted.inventory, wanted.manifest(), whole, earlier));
  return placement;
}

}  // namespace cctl::ops

#include "ops/change/observe_placement.h"

#include <algorithm>
#include "base/append.h"
#include "ops/data/guests.h"
#include "ops/engine/data_copy.h"
#include "ops/engine/host_memory.h"
#include "ops/engine/port_holders.h"
#include "ops/plan/handovers.h"
#include "ops/plan/ownership.h"
#include "ops/plan/scaling.h"
#include "ops/plan/targets.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

struct Placer {
  Operation& operation;
  const WantedService& wanted;
  const Placements& earlier;
  std::optional<HostLoad> load;  // read when it is first needed
};

Result<HostLoad> loadOn(Placer& p, const std::vector<HostName>& hosts) {
  if (!p.load) {
    CCTL_TRY(const auto all, readAllDesired(p.operation.registers));
    Placements placements = p.earlier;
    placements.merge(placementsOf(all));
    p.load = findLoad(p.operation, p.wanted.manifest(), placements, {});
  }
  HostLoad load = *p.load;
  measureMemory(p.operation, p.wanted.manifest(), hosts, load);
  return load;
}

Result<void> checkMemory(Placer& p, const Placement& before, const Placement& after) {
  if (!p.wanted.manifest().limits.memory || std::ranges::includes(before, after)) return {};
  CCTL_TRY(const HostLoad load, loadOn(p, hostsOf(after)));
  warnOfMemory(p.operation, p.wanted.manifest(), before, after, load);
  return {};
}

// `avoided` hosts get a new instance only if no other host can take it.
Result<Placement> placeBeside(Placer& p, const Placement& before, const std::set<HostName>& drained,
                              std::set<HostName> avoided = {}) {
  CCTL_TRY(std::set<HostName> clashing,
           hostsUsingFixedPorts(p.operation.registers, p.operation.inventory().services,
                                p.wanted.manifest()));
  avoided.merge(clashing);
  avoided.insert(drained.begin(), drained.end());
  const auto place = [&](const HostLoad& load) {
    auto placement =
        placeInstances(*p.wanted.inventory, p.wanted.manifest(), before, load, avoided);
    // A later check names the holder of the port.
    return placement && checkFixedPorts(*p.wanted.inventory, *placement).empty()
               ? placement
               : placeInstances(*p.wanted.inventory, p.wanted.manifest(), before, load, drained);
  };
  CCTL_TRY(Placement placement, place({}));
  // The load decides only where new instances go, and it costs a read of every service.
  if (std::ranges::includes(before, placement)) return placement;
  return loadOn(p, eligibleHosts(*p.wanted.inventory, p.wanted.manifest())).and_then(place);
}

// Those that a leader has marked, and that still do not answer. A command that may skip hosts needs
// no mark.
Result<std::set<HostName>> findDownHosts(Placer& p, const Placement& before) {
  CCTL_TRY(const std::set<HostName> marked, readDownHosts(p.operation.registers));
  std::vector<HostName> hosts = eligibleHosts(*p.wanted.inventory, p.wanted.manifest());
  appendTo(hosts, hostsOf(before));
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
Result<void> returnToData(Placer& p, const std::set<HostName>& drained, std::set<HostName> given_up,
                          NewPlacement& placement) {
  CCTL_TRY(const DataOwners owners, readDataOwners(p.operation.registers, p.wanted.service));
  CCTL_TRY(const bool is_retired, isRetired(p.operation.registers, p.wanted.service));
  Placement staying = placement.before;
  if (!p.wanted.manifest().place.count) {
    CCTL_TRY(placement.after,
             placeBeside(p, withReturningInstances(staying, placement.after, owners), drained));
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
      if (!drained.contains(*host)) staying = withMoved(staying, {{one.instance, *host}});
    }
  }
  if (!p.wanted.manifest().place.count) return {};
  CCTL_TRY(placement.after, placeBeside(p, staying, drained, given_up));
  return {};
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
    CCTL_CHECK(checkMemory(p, placement.before, withMoved(placement.before, placement.after)));
    return placement;
  }
  if (const ServiceName& owner = p.wanted.manifest().data_of; !owner.empty()) {
    CCTL_TRY(const Desired deployed, readDesired(p.operation.registers, owner));
    CCTL_TRY(placement.after, placeGuest(p.wanted.manifest(), placement.before,
                                         p.earlier.contains(owner) ? p.earlier.at(owner)
                                                                   : placementOf(owner, deployed)));
    CCTL_CHECK(checkMemory(p, placement.before, placement.after));
    return placement;
  }
  CCTL_TRY(const std::set<HostName> drained, readDrained(p.operation.registers));
  CCTL_TRY(placement.after, placeBeside(p, placement.before, drained));
  if (placement.after == placement.before) return placement;
  CCTL_TRY(const std::set<HostName> down, findDownHosts(p, placement.before));
  if (!down.empty() && p.wanted.manifest().place.count) {
    const Placement staying =
        p.wanted.stateful ? placement.before
                          : withoutSurplusOn(down, placement.before, placement.after.size());
    CCTL_TRY(placement.after, placeBeside(p, staying, drained, down));
  }
  if (p.wanted.stateful && !instancesNotIn(placement.after, placement.before).empty())
    CCTL_CHECK(returnToData(p, drained, down, placement));
  CCTL_CHECK(checkAnyStaysUp(p.wanted.service, desired, placement.after, down));
  CCTL_CHECK(checkMemory(p, placementOf(p.wanted.service, desired), placement.after));
  return placement;
}

}  // namespace

Result<NewPlacement> placeAll(Operation& operation, const WantedService& wanted,
                              const Desired& desired, const Placements& earlier) {
  Placer placer{operation, wanted, earlier, wanted.load};
  CCTL_TRY(NewPlacement placement, placeInstancesOf(placer, desired));
  placement.load = std::move(placer.load);
  return placement;
}

}  // namespace cctl::ops

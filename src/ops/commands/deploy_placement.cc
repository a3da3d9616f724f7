#include "ops/commands/deploy_placement.h"

#include <algorithm>

#include "base/append.h"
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

Result<HostLoad> loadOn(const Deployment& d, const std::vector<HostName>& hosts) {
  if (std::optional<HostLoad> planned = d.request.load) {
    measureMemory(d.operation, d.manifest, hosts, *planned);
    return *planned;
  }
  CCTL_TRY(const auto all, readAllDesired(d.operation.registers));
  Placements placements = d.earlier;
  placements.merge(placementsOf(all));
  return findLoad(d.operation, d.manifest, placements, hosts);
}

Result<void> checkMemory(const Deployment& d, const Placement& before, const Placement& after) {
  if (!d.manifest.limits.memory || std::ranges::includes(before, after)) return {};
  CCTL_TRY(const HostLoad load, loadOn(d, hostsOf(after)));
  warnOfMemory(d.operation, d.manifest, before, after, load);
  return {};
}

// `avoided` hosts get a new instance only if no other host can take it.
Result<Placement> placeBeside(const Deployment& d, const Placement& before,
                              const std::set<HostName>& drained, std::set<HostName> avoided = {}) {
  CCTL_TRY(
      std::set<HostName> clashing,
      hostsUsingFixedPorts(d.operation.registers, d.operation.inventory().services, d.manifest));
  avoided.merge(clashing);
  avoided.insert(drained.begin(), drained.end());
  const auto place = [&](const HostLoad& load) {
    auto placement = placeInstances(d.inventory, d.manifest, before, load, avoided);
    // A later check names the holder of the port.
    return placement && checkFixedPorts(d.inventory, *placement).empty()
               ? placement
               : placeInstances(d.inventory, d.manifest, before, load, drained);
  };
  CCTL_TRY(Placement placement, place({}));
  // The load decides only where new instances go, and it costs a read of every service.
  if (std::ranges::includes(before, placement)) return placement;
  return loadOn(d, eligibleHosts(d.inventory, d.manifest)).and_then(place);
}

// Those that a leader has marked, and that still do not answer. A command that may skip hosts needs
// no mark.
Result<std::set<HostName>> findDownHosts(const Deployment& d, const Placement& before) {
  CCTL_TRY(const std::set<HostName> marked, readDownHosts(d.operation.registers));
  std::vector<HostName> hosts = eligibleHosts(d.inventory, d.manifest);
  appendTo(hosts, hostsOf(before));
  const bool may_skip = d.request.skip_unreachable || d.manifest.upgrade.max_unreachable > 0;
  const std::vector<HostName> in_use = d.operation.fleet.inUse();
  std::erase_if(hosts, [&](const HostName& host) {
    return !marked.contains(host) && !(may_skip && std::ranges::count(in_use, host) > 0);
  });
  HostErrors errors;
  connectedOf(d.operation.fleet, hosts, errors);
  std::set<HostName> down;
  for (const auto& [host, error] : errors) {
    if (error.code == Code::kCancelled) return fail(error);
    down.insert(host);
  }
  return down;
}

DataCopies findCopies(const Deployment& d, const InstanceId& id, const DataOwners& owners) {
  DataCopies copies;
  std::vector<HostName> hosts = eligibleHosts(d.inventory, d.manifest);
  if (const auto owner = owners.find(id.index); owner != owners.end()) {
    copies.recorded = owner->second;
    hosts.push_back(owner->second.host);
  }
  const auto found = forEachOf<protocol::DataInfo>(
      d.operation.fleet, hosts, [&](const HostName& name) -> Result<protocol::DataInfo> {
        CCTL_CHECK(d.operation.inventory().host(name.str()));
        return inspectData(d.operation, name, {d.operation.ref(id)});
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
Result<void> returnToData(const Deployment& d, const std::set<HostName>& drained,
                          std::set<HostName> given_up, NewPlacement& placement) {
  CCTL_TRY(const DataOwners owners, readDataOwners(d.operation.registers, d.request.service));
  CCTL_TRY(const bool is_retired, isRetired(d.operation.registers, d.request.service));
  Placement staying = placement.before;
  if (!d.manifest.place.count) {
    CCTL_TRY(placement.after,
             placeBeside(d, withReturningInstances(staying, placement.after, owners), drained));
  }
  const bool may_have_data = is_retired && owners.empty() && placement.before.empty();
  for (const Placed& one : instancesNotIn(placement.after, placement.before)) {
    DataCopies copies = findCopies(d, one.instance, owners);
    copies.may_have_data = may_have_data;
    if (d.operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
    const Result<std::optional<HostName>> owner = findDataOwner(one.instance, copies);
    if (!owner && !d.request.without_data) return fail(owner.error());
    if (!owner) {
      d.operation.warnOnce(one.instance.text(), fmt::format("gives up its data: {}", kWhatIsLost));
      given_up.merge(copies.unreachable);
    } else if (const std::optional<HostName>& host = *owner) {
      placement.before = withMoved(placement.before, {{one.instance, *host}});
      if (!drained.contains(*host)) staying = withMoved(staying, {{one.instance, *host}});
    }
  }
  if (!d.manifest.place.count) return {};
  CCTL_TRY(placement.after, placeBeside(d, staying, drained, given_up));
  return {};
}

}  // namespace

Result<NewPlacement> placeAll(const Deployment& d, const Desired& desired) {
  const DeployRequest& request = d.request;
  NewPlacement placement{placementOf(request.service, desired), {}};
  if (d.isMove()) {
    const std::string spec = specDigest(d.inventory, d.manifest, request.version);
    for (const auto& [index, host] : request.moves) {
      const RolloutTarget target = targetOf(desired, index);
      if (target.version != request.version.str() ||
          (!target.spec.empty() && target.spec != spec) ||
          target != targetOf(desired, request.moves.begin()->first))
        return fail(Code::kStalePlan, "{}: nothing was moved: {} was deployed meanwhile",
                    request.service, target.version);
      placement.after.push_back({{request.service, index}, host});
    }
    CCTL_CHECK(checkMemory(d, placement.before, withMoved(placement.before, placement.after)));
    return placement;
  }
  CCTL_TRY(const std::set<HostName> drained, readDrained(d.operation.registers));
  CCTL_TRY(placement.after, placeBeside(d, placement.before, drained));
  if (placement.after == placement.before) return placement;
  CCTL_TRY(const std::set<HostName> down, findDownHosts(d, placement.before));
  if (!down.empty() && d.manifest.place.count) {
    const Placement staying =
        d.isStateful() ? placement.before
                       : withoutSurplusOn(down, placement.before, placement.after.size());
    CCTL_TRY(placement.after, placeBeside(d, staying, drained, down));
  }
  if (d.isStateful() && !instancesNotIn(placement.after, placement.before).empty())
    CCTL_CHECK(returnToData(d, drained, down, placement));
  CCTL_CHECK(checkAnyStaysUp(request.service, desired, placement.after, down));
  CCTL_CHECK(checkMemory(d, placementOf(request.service, desired), placement.after));
  return placement;
}

}  // namespace cctl::ops

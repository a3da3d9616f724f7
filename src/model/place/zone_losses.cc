#include "model/place/zone_losses.h"

#include <map>

#include "model/config/master_service.h"
#include "model/place/rules.h"

namespace cctl {
namespace {

// Enters the replacements into the occupancy.
void replaceLost(const PlaceInput& input, const Placement& lost, Occupancy& occupancy,
                 ZoneLoss& loss) {
  const ServiceName& service = input.manifest.service;
  HostChooser chooser(input, occupancy.placement(service));
  for (const Placed& one : lost) chooser.remove(one.host);
  Placement replacements;
  for (const Placed& one : lost) {
    const std::optional<HostChoice> choice =
        input.manifest.place.count ? chooser.chooseHost(one.instance) : std::nullopt;
    if (!choice || !chooser.hasMemory(choice->placed.host)) {
      (choice ? loss.outcome.overcommitted : loss.outcome.stuck).push_back(one.instance);
      loss.unplaced += occupancy.footprint(service).memory;
    }
    if (!choice) continue;
    chooser.add(choice->placed.host);
    replacements.push_back(choice->placed);
  }
  for (const Placed& one : replacements) occupancy.add(one);
}

void tryLoss(const LossInput& input, Occupancy occupancy, ZoneLoss& loss) {
  for (const HostName& host : loss.hosts) occupancy.conditionOf(host).is_down = true;
  for (const Manifest* manifest : input.manifests) {
    Placement lost;
    bool runs_elsewhere = false;
    for (const Placed& one : occupancy.placement(manifest->service)) {
      if (input.stopped.contains(one.instance)) continue;
      if (loss.hosts.contains(one.host)) lost.push_back(one);
      runs_elsewhere |= !occupancy.host(one.host).condition.is_down;
    }
    if (lost.empty()) continue;
    const std::string& name = manifest->service.str();
    if (manifest->failover)
      replaceLost({input.inventory, *manifest, occupancy}, lost, occupancy, loss);
    else if (!runs_elsewhere && !manifest->isJob() && name != kMasterService &&
             name != kConsulService)
      for (const Placed& one : lost) loss.outcome.without_failover.push_back(one.instance);
  }
}

}  // namespace

std::vector<ZoneLoss> findZoneLosses(const LossInput& input, const Occupancy& occupancy) {
  std::set<std::string> labels;
  for (const Manifest* manifest : input.manifests)
    if (!manifest->place.spread.empty()) labels.insert(manifest->place.spread);
  std::vector<ZoneLoss> losses;
  for (const std::string& label : labels) {
    std::map<std::string, std::set<HostName>> by_value;
    for (const HostName& host : input.inventory.host_order)
      by_value[labelOf(input.inventory, host, label)].insert(host);
    by_value.erase("");
    if (by_value.size() < 2) continue;
    for (auto& [value, hosts] : by_value)
      tryLoss(input, occupancy, losses.emplace_back(label, value, std::move(hosts)));
  }
  return losses;
}

}  // namespace cctl

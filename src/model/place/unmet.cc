#include "model/place/unmet.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

#include "model/core/node_set.h"

namespace cctl {
namespace {

std::optional<UnmetRule> findUnmetSpread(const PlaceInput& input, const Placement& placement) {
  const std::string& label = input.manifest.place.spread;
  if (label.empty()) return std::nullopt;
  std::map<std::string, Placement> by_value;
  for (const HostName& host : eligibleHosts(input.inventory, input.manifest))
    if (const HostCondition& state = input.occupancy.host(host).condition;
        !state.is_drained && !state.is_down)
      by_value[labelOf(input.inventory, host, label)];
  for (const Placed& one : placement)
    if (const auto value = by_value.find(labelOf(input.inventory, one.host, label));
        value != by_value.end())
      value->second.push_back(one);
  if (by_value.empty()) return std::nullopt;
  const auto [fewest, most] =
      std::ranges::minmax_element(by_value, {}, [](const auto& one) { return one.second.size(); });
  if (most->second.size() <= fewest->second.size() + 1) return std::nullopt;
  return UnmetRule{
      PlaceRule::kSpreadOverLabel,
      fmt::format("`spread` is unmet: {0} {1} has {2} of its instances, and {0} {3} has {4}", label,
                  most->first, most->second.size(), fewest->first, fewest->second.size()),
      most->second};
}

std::optional<UnmetRule> findUnmetApart(const PlaceInput& input, const Placement& placement) {
  UnmetRule unmet;
  std::set<ServiceName> neighbors;
  std::set<HostName> hosts;
  for (const ServiceName& other : unwantedNeighbors(input.manifest, input.occupancy))
    for (const Placed& one : placement)
      if (input.occupancy.host(one.host).countOf(other) > 0) {
        neighbors.insert(other);
        hosts.insert(one.host);
      }
  if (hosts.empty()) return std::nullopt;
  for (const Placed& one : placement)
    if (hosts.contains(one.host)) unmet.misplaced.push_back(one);
  unmet.text =
      fmt::format("`apart` is unmet: it shares {} with {}",
                  foldNames(std::vector(hosts.begin(), hosts.end())), fmt::join(neighbors, ", "));
  return unmet;
}

}  // namespace

std::vector<UnmetRule> findUnmetRules(const PlaceInput& input, const Placement& placement) {
  std::vector<UnmetRule> all;
  if (input.manifest.place.count)
    if (auto spread = findUnmetSpread(input, placement)) all.push_back(std::move(*spread));
  if (auto apart = findUnmetApart(input, placement)) all.push_back(std::move(*apart));
  return all;
}

std::vector<HostName> hostsThatMeet(const PlaceInput& input, const Placement& placement,
                                    PlaceRule rule, const Placed& misplaced) {
  HostChooser chooser(input, placement);
  chooser.remove(misplaced.host);
  const Crowding here = chooser.crowdingAt(misplaced.host);
  std::vector<HostName> hosts = eligibleHosts(input.inventory, input.manifest);
  std::erase_if(hosts, [&](const HostName& host) {
    const Crowding there = chooser.crowdingAt(host);
    const bool is_better = rule == PlaceRule::kApart ? there.unwanted == 0 && there < here
                                                     : there.on_label < here.on_label;
    return !is_better || chooser.checkHost(host).has_value();
  });
  return hosts;
}

}  // namespace cctl

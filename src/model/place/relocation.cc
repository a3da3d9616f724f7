#include "model/place/relocation.h"

#include <algorithm>

#include "model/core/node_set.h"

namespace cctl {
namespace {

Placement siblingsOf(const PlaceInput& input, const InstanceId& id) {
  Placement siblings = input.occupancy.placement(id.service);
  std::erase_if(siblings, [&](const Placed& one) { return one.instance == id; });
  return siblings;
}

// Whether `apply` would remove it, because enough instances with a lower index stay.
bool isSurplus(const PlaceInput& input, const InstanceId& id) {
  const int count = input.count();
  if (id.index < count) return false;
  const std::vector<HostName> hosts = eligibleHosts(input.inventory, input.manifest);
  return std::ranges::count_if(siblingsOf(input, id), [&](const Placed& other) {
           return other.instance < id && std::ranges::find(hosts, other.host) != hosts.end();
         }) >= count;
}

Result<void> checkMovable(const PlaceInput& input, const Placed& placed) {
  const Manifest& manifest = input.manifest;
  if (manifest.isGuest())
    return fail(Code::kRefused, "{0} stays with the data of {1}; a move of {1}/0 takes it along",
                placed.instance, manifest.data_of);
  if (!manifest.place.count) {
    const std::vector<HostName> hosts = eligibleHosts(input.inventory, manifest);
    return fail(Code::kRefused,
                "{} cannot leave {}: its place gives {}{} {}; change `place` in {} and run "
                "'clusterctl apply {}'",
                placed.instance, placed.host, hosts.size() == 1 ? "" : "each of ", foldNames(hosts),
                manifest.place.per_host == 1 ? "one" : std::to_string(manifest.place.per_host),
                manifest.place.where.file, manifest.service);
  }
  if (isSurplus(input, placed.instance))
    return fail(Code::kRefused, "{} is one more than {} wants; 'clusterctl apply {}' removes it",
                placed.instance, manifest.place.where.file, manifest.service);
  return {};
}

}  // namespace

Result<HostChoice> findNewHost(PlaceInput input, const Placed& placed) {
  CCTL_CHECK(checkMovable(input, placed));
  input.avoided.insert(placed.host);
  const HostChooser chooser(input, siblingsOf(input, placed.instance));
  if (const std::optional<HostChoice> choice = chooser.chooseHost(placed.instance)) return *choice;
  return fail(Code::kRefused,
              "{} cannot leave {}: no other host of its place can take it ({}); add hosts to "
              "`place` in {}",
              placed.instance, placed.host, chooser.explainExclusions(),
              input.manifest.place.where.file);
}

Result<void> checkNewHost(const PlaceInput& input, const Placed& placed, const HostName& to) {
  const HostChooser chooser(input, siblingsOf(input, placed.instance));
  const std::optional<PlaceRule> rule = chooser.checkHost(to);
  if (rule == PlaceRule::kPlace)
    return fail(Code::kRefused, "{} may not run on {}: {}; change `place` in {}", placed.instance,
                to, chooser.explainExclusion(to), input.manifest.place.where.file);
  CCTL_CHECK(checkMovable(input, placed));
  if (rule == PlaceRule::kDrained)
    return fail(Code::kRefused, "{0} is drained; 'clusterctl undrain {0}' first", to);
  if (rule)
    return fail(Code::kRefused, "{} cannot go to {}: {}; choose another host", placed.instance, to,
                chooser.explainExclusion(to));
  return {};
}

std::vector<Move> movesTowards(const PlaceInput& input, const HostName& to,
                               const ReturnRules& rules) {
  Placement others = input.occupancy.placement(input.manifest.service);
  HostChooser chooser(input, others);
  std::erase_if(others, [&](const Placed& one) {
    return one.host == to || rules.staying.contains(one.instance.index) ||
           !checkMovable(input, one);
  });
  std::vector<Move> moves;
  while (!chooser.checkHost(to)) {
    auto next = others.end();
    std::pair<bool, Crowding> highest;
    for (auto one = others.begin(); one != others.end(); ++one) {
      chooser.remove(one->host);
      const Crowding here = chooser.crowdingAt(one->host);
      const Crowding there = chooser.crowdingAt(to);
      const bool is_fuller = chooser.excessAt(to) > chooser.excessAt(one->host);
      chooser.add(one->host);
      const bool returns = rules.returning.contains(one->instance.index);
      const bool moves_there =
          returns ? there <= here && !is_fuller : there < here && chooser.hasRoom(to);
      if (!moves_there || std::pair(returns, here) < highest) continue;
      next = one;
      highest = {returns, here};
    }
    if (next == others.end()) break;
    moves.push_back({next->instance, next->host, to});
    chooser.remove(next->host);
    chooser.add(to);
    others.erase(next);
  }
  return moves;
}

FailoverTargets chooseFailoverTargets(PlaceInput input, const Placement& placement,
                                      const Placement& lost) {
  if (!input.manifest.place.count) return {.stuck = lost, .why_stuck = "its place has no `count`"};
  for (const Placed& one : lost) input.avoided.insert(one.host);
  HostChooser chooser(std::move(input), placement);
  for (const Placed& one : lost) chooser.remove(one.host);
  FailoverTargets targets;
  for (const Placed& one : lost) {
    const std::optional<HostChoice> choice = chooser.chooseHost(one.instance);
    if (!choice) {
      targets.stuck.push_back(one);
      continue;
    }
    chooser.add(choice->placed.host);
    targets.choices.push_back(*choice);
    targets.moves.push_back({one.instance, one.host, choice->placed.host});
  }
  if (!targets.stuck.empty()) targets.why_stuck = chooser.explainExclusions();
  return targets;
}

}  // namespace cctl

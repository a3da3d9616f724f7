#include "model/plan/move.h"

#include <algorithm>

#include "model/core/node_set.h"

namespace cctl {
namespace {

Placement without(const Placement& placement, const Placed& placed) {
  Placement rest;
  for (const Placed& one : placement)
    if (one.instance != placed.instance) rest.push_back(one);
  return rest;
}

// A fixed port that is taken there.
std::vector<std::string> clashesOn(const MoveInput& input, const Placed& placed,
                                   const HostName& to) {
  std::vector<Placed> there = {{placed.instance, to}};
  for (const auto* list : {&input.others, &input.placement})
    for (const Placed& one : *list)
      if (one.host == to && one.instance != placed.instance) there.push_back(one);
  return checkFixedPorts(*input.inventory, there);
}

// Whether `apply` would take it off: enough of a lower index stay where they are.
bool isTooMany(const MoveInput& input, const Placed& placed) {
  const std::vector<HostName> hosts = eligibleHosts(*input.inventory, *input.manifest);
  const auto stay =
      std::count_if(input.placement.begin(), input.placement.end(), [&](const Placed& other) {
        return other.instance < placed.instance &&
               std::find(hosts.begin(), hosts.end(), other.host) != hosts.end();
      });
  return stay >= instanceCount(*input.inventory, *input.manifest);
}

// Instances that each host of the place has its own of.
Result<void> checkMovable(const MoveInput& input, const Placed& placed) {
  const Manifest& manifest = *input.manifest;
  if (manifest.isGuest())
    return fail(Code::kRefused, "{0} stays with the data of {1}; a move of {1}/0 takes it along",
                placed.instance, manifest.data_of);
  const std::vector<HostName> hosts = eligibleHosts(*input.inventory, manifest);
  if (!manifest.place.count)
    return fail(Code::kRefused,
                "{} cannot leave {}: its place gives {}{} {}; change `place` in {} and run "
                "'clusterctl apply {}'",
                placed.instance, placed.host, hosts.size() == 1 ? "" : "each of ", foldNames(hosts),
                manifest.place.per_host == 1 ? "one" : std::to_string(manifest.place.per_host),
                manifest.place.where.file, manifest.service);
  if (isTooMany(input, placed))
    return fail(Code::kRefused, "{} is one more than {} wants; 'clusterctl apply {}' removes it",
                placed.instance, manifest.place.where.file, manifest.service);
  return {};
}

}  // namespace

std::vector<Move> movesTowards(MoveInput input, const HostName& to, const std::set<int>& but,
                               const std::set<int>& returning) {
  std::vector<Move> moves;
  for (;;) {
    Placed* next = nullptr;
    std::pair<bool, std::pair<int, int>> highest;
    for (Placed& placed : input.placement) {
      if (placed.host == to || but.count(placed.instance.index) != 0) continue;
      const Placement others = without(input.placement, placed);
      const auto here = crowdedness(*input.inventory, *input.manifest, others, placed.host);
      const auto there = crowdedness(*input.inventory, *input.manifest, others, to);
      const bool returns = returning.contains(placed.instance.index);
      const std::pair rank(returns, here);
      if (there > here || (there == here && !returns) || rank < highest) continue;
      if (!checkNewHost(input, placed, to)) continue;
      if (!input.load.fits(to, *input.manifest, there.second + 1)) continue;
      next = &placed;
      highest = rank;
    }
    if (next == nullptr) return moves;
    moves.push_back({next->instance, next->host, to});
    next->host = to;
  }
}

Result<HostName> findNewHost(const MoveInput& input, const Placed& placed) {
  CCTL_CHECK(checkMovable(input, placed));
  std::set<HostName> closed = input.closed;
  closed.insert(placed.host);
  std::string in_the_way;
  for (const HostName& host : eligibleHosts(*input.inventory, *input.manifest)) {
    if (closed.count(host) != 0) continue;
    const std::vector<std::string> clashes = clashesOn(input, placed, host);
    if (clashes.empty()) continue;
    closed.insert(host);
    in_the_way = "; " + clashes.front();
  }
  // The first new one takes its place, whatever its index.
  Placement others = without(input.placement, placed);
  std::erase_if(others, [&](const Placed& other) { return isTooMany(input, other); });
  const auto placement =
      placeInstances(*input.inventory, *input.manifest, others, input.load, closed);
  if (placement)
    for (const Placed& one : *placement)
      if (std::find(others.begin(), others.end(), one) == others.end()) return one.host;
  return fail(Code::kRefused,
              "{} cannot leave {}: no other host of its place can take it{}; add hosts to `place` "
              "in {}, or undrain one",
              placed.instance, placed.host, in_the_way, input.manifest->place.where.file);
}

Result<void> checkNewHost(const MoveInput& input, const Placed& placed, const HostName& to) {
  const std::vector<HostName> hosts = eligibleHosts(*input.inventory, *input.manifest);
  if (std::find(hosts.begin(), hosts.end(), to) == hosts.end())
    return fail(Code::kRefused, "{} may not run on {}: its place is {}; change `place` in {}",
                placed.instance, to, foldNames(hosts), input.manifest->place.where.file);
  CCTL_CHECK(checkMovable(input, placed));
  if (input.closed.count(to) != 0)
    return fail(Code::kRefused, "{0} is drained; 'clusterctl undrain {0}' first", to);
  const std::vector<std::string> clashes = clashesOn(input, placed, to);
  if (!clashes.empty()) return fail(Code::kRefused, "{}", clashes.front());
  return {};
}

}  // namespace cctl

#include "ops/plan/recovery.h"

#include <algorithm>

#include "ops/plan/targets.h"

namespace cctl::ops {
namespace {

// Whether the roll-out that did not end gave it this spec. Where that is to the version which runs
// already only the spec tells; a move brings none, and a change that restarts nothing leaves an
// instance the one it had.
bool wasReachedWith(const std::string& spec, const Desired& desired) {
  const OpenChange open = openChangeOf(desired);
  if (!open.changesSpec() || open.version.str() != desired.version || spec == desired.spec_digest)
    return false;
  if (!open.spec.empty()) return spec == open.spec;
  return std::ranges::none_of(desired.good,
                              [&](const GoodSpec& good) { return good.spec == spec; });
}

// Clients are sent to where a move, or a roll-out with other places, has brought it.
bool hasMoved(const Endpoint& endpoint, const Desired& desired) {
  const auto placed = desired.placement.find(endpoint.instance.index);
  return placed != desired.placement.end() && placed->second != endpoint.host.str();
}

bool currentIsReady(const Snapshot& snapshot, const HostName& host, int index) {
  const protocol::InstanceStatus* status = snapshot.current(host, index);
  return status != nullptr && status->state == protocol::InstanceState::kReady;
}

// A host that was not reached counts as having given it up.
bool isGoneFrom(const Snapshot& snapshot, int index, const HostName& host) {
  const auto found = snapshot.hosts.find(host);
  if (found == snapshot.hosts.end()) return !snapshot.failed.contains(host);
  return std::ranges::none_of(found->second.instances,
                              [&](const auto& status) { return status.index == index; });
}

}  // namespace

FinishedMoves findFinishedMoves(const Snapshot& snapshot) {
  const Desired& desired = snapshot.desired;
  FinishedMoves moves;
  if (desired.rolling_to.empty()) return moves;
  for (const auto& [index, name] : desired.moving) {
    const HostName to(name);
    const Endpoint* published = snapshot.endpointOf(index);
    const auto from = desired.placement.find(index);
    if ((published && published->host == to) || from == desired.placement.end() ||
        from->second == name)
      continue;
    // A handover counts only once its new host is recorded: this copy of the data may be outdated.
    const protocol::InstanceStatus* target = snapshot.current(to, index);
    if (target == nullptr || target->stateful || target->job) continue;
    if (target->state == protocol::InstanceState::kReady &&
        target->version == targetOf(desired, index).version &&
        isGoneFrom(snapshot, index, HostName(from->second)))
      moves.arrived.push_back(snapshot.endpointFor(to, *target));
  }
  std::vector<Endpoint> published = snapshot.published;
  putEndpoints(moves.arrived, published);
  for (const Endpoint& one : published) {
    const int index = one.instance.index;
    if (hasMoved(one, desired) && currentIsReady(snapshot, one.host, index))
      moves.places[index] = one.host.str();
  }
  return moves;
}

bool runsAsDesired(const InstanceId& id, const Desired& desired,
                   const std::vector<protocol::InstanceStatus>& instances) {
  const protocol::InstanceStatus* current = findGeneration(instances, id.index);
  if (current == nullptr) return desired.version.empty();
  return current->version == desired.version && !wasReachedWith(current->spec_digest, desired) &&
         (current->wanted || isStopped(desired, id.index));
}

bool allRunAsDesired(const Snapshot& snapshot) {
  const OpenChange open = openChangeOf(snapshot.desired);
  if (open.record && open.record->is_opaque) return false;
  for (const Placed& placed : placementOf(snapshot.service, snapshot.desired)) {
    const auto host = snapshot.hosts.find(placed.host);
    const bool is_untouched =
        open.kind == OpenKind::kMove && !open.moves.contains(placed.instance.index);
    if (host == snapshot.hosts.end()
            ? !is_untouched
            : !runsAsDesired(placed.instance, snapshot.desired, host->second.instances))
      return false;
  }
  return findOrphans(snapshot, Keep::kCurrentOnly).empty();
}

bool hasItsData(const Snapshot& snapshot, int index) {
  const protocol::InstanceStatus* status =
      snapshot.current(HostName(snapshot.desired.placement.at(index)), index);
  return status != nullptr && !status->awaits_data && (status->pid != 0 || status->has_data);
}

}  // namespace cctl::ops

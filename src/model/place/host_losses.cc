#include "model/place/host_losses.h"

#include <algorithm>
#include <memory>

#include "model/place/rules.h"

namespace cctl {
namespace {

// The instances that each host would lose, by the position of their service in the input.
using LostInstances = std::map<size_t, std::vector<InstanceId>>;

int sizeOf(const LostInstances& lost) {
  size_t size = 0;
  for (const auto& [service, ids] : lost) size += ids.size();
  return static_cast<int>(size);
}

class LossTrials {
 public:
  LossTrials(const LossInput& input, Occupancy occupancy)
      : input_(input), occupancy_(std::move(occupancy)), choosers_(input.manifests.size()) {
    for (const HostName& host : input.inventory.host_order) occupancy_.conditionOf(host);
  }

  std::map<HostName, LossOutcome> run() {
    const std::map<HostName, LostInstances> by_host = findInstances();
    int most = 0;
    for (const auto& [host, lost] : by_host) most = std::max(most, sizeOf(lost));
    std::vector<int> roomy(input_.manifests.size());
    for (size_t i = 0; i < roomy.size(); ++i)
      if (input_.manifests[i]->failover && input_.manifests[i]->place.count)
        roomy[i] = newChooser(i)->countRoomyHosts(most + 1);
    std::map<HostName, LossOutcome> critical;
    for (const auto& [host, lost] : by_host) {
      // The lost host and each earlier replacement use up at most one of a service's roomy hosts.
      const int needed = sizeOf(lost) + 1;
      if (std::ranges::all_of(lost, [&](const auto& one) { return roomy[one.first] >= needed; }))
        continue;
      if (LossOutcome outcome = lose(host, lost); outcome != LossOutcome())
        critical[host] = std::move(outcome);
    }
    return critical;
  }

 private:
  std::map<HostName, LostInstances> findInstances() const {
    std::map<HostName, LostInstances> by_host;
    for (size_t i = 0; i < input_.manifests.size(); ++i) {
      if (!input_.manifests[i]->failover) continue;
      for (const auto& [id, host] : occupancy_.placement(input_.manifests[i]->service))
        if (!input_.stopped.contains(id) && !occupancy_.host(host).condition.is_down)
          by_host[host][i].push_back(id);
    }
    return by_host;
  }

  std::unique_ptr<HostChooser> newChooser(size_t service) const {
    const Manifest& manifest = *input_.manifests[service];
    return std::make_unique<HostChooser>(PlaceInput{input_.inventory, manifest, occupancy_},
                                         occupancy_.placement(manifest.service));
  }

  // Leaves the occupancy as it was.
  LossOutcome lose(const HostName& host, const LostInstances& lost) {
    LossOutcome outcome;
    Placement replacements;
    occupancy_.conditionOf(host).is_down = true;
    for (const auto& [service, ids] : lost)
      for (const Placed& one : replace(service, host, ids, outcome)) {
        occupancy_.add(one);
        replacements.push_back(one);
      }
    for (const Placed& one : replacements) occupancy_.remove(one);
    occupancy_.conditionOf(host).is_down = false;
    return outcome;
  }

  // Leaves the service's chooser as it was, for the next host.
  Placement replace(size_t service, const HostName& host, const std::vector<InstanceId>& ids,
                    LossOutcome& outcome) {
    if (!choosers_[service]) choosers_[service] = newChooser(service);
    HostChooser& chooser = *choosers_[service];
    const bool may_move = input_.manifests[service]->place.count.has_value();
    Placement replacements;
    for (size_t i = 0; i < ids.size(); ++i) chooser.remove(host);
    for (const InstanceId& id : ids) {
      const std::optional<HostChoice> choice = may_move ? chooser.chooseHost(id) : std::nullopt;
      if (!choice) {
        outcome.stuck.push_back(id);
        continue;
      }
      if (!chooser.hasMemory(choice->placed.host)) outcome.overcommitted.push_back(id);
      chooser.add(choice->placed.host);
      replacements.push_back(choice->placed);
    }
    for (const Placed& one : replacements) chooser.remove(one.host);
    for (size_t i = 0; i < ids.size(); ++i) chooser.add(host);
    return replacements;
  }

  const LossInput& input_;
  Occupancy occupancy_;  // knows all hosts, so that the choosers see every change
  std::vector<std::unique_ptr<HostChooser>> choosers_;
};

}  // namespace

std::map<HostName, LossOutcome> findCriticalHosts(const LossInput& input, Occupancy occupancy) {
  return LossTrials(input, std::move(occupancy)).run();
}

}  // namespace cctl

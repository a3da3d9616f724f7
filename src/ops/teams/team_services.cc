#include "ops/teams/team_services.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "model/config/team_inventory.h"
#include "model/config/team_rules.h"
#include "ops/artifacts/specs.h"
#include "ops/state/read_sets.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {
namespace {

bool needsStandIn(const Inventory& inventory, const ServiceName& service, const Desired& desired) {
  return !desired.spec_digest.empty() && inventory.teamOf(service) != nullptr &&
         !inventory.asWritten().hasService(service);
}

// Null unless the inventory has it with the deployed spec.
std::shared_ptr<const StandIn> currentStandIn(const Inventory& inventory,
                                              const ServiceName& service, const Desired& desired) {
  const auto known = inventory.stand_ins.find(service);
  const bool is_current = known != inventory.stand_ins.end() &&
                          known->second->digest == desired.spec_digest &&
                          known->second->application.str() == desired.application.value_or("");
  return is_current ? known->second : nullptr;
}

// The registry's members come first, because the command has their sessions, and they usually run
// the masters.
Result<std::shared_ptr<const StandIn>> fetchStandIn(Operation& operation,
                                                    const ServiceName& service,
                                                    const Desired& desired) {
  const Inventory& inventory = operation.inventory();
  if (auto known = currentStandIn(inventory, service, desired)) return known;
  std::vector<HostName> hosts = hostsToAsk(inventory, desired);
  std::ranges::stable_partition(hosts, [&](const HostName& host) {
    return std::ranges::contains(inventory.registry_hosts, host);
  });
  CCTL_TRY(Spec spec, fetchSpec(operation, service, desired.spec_digest, hosts));
  return std::make_shared<const StandIn>(
      StandIn{desired.spec_digest, ServiceName(desired.application.value_or("")),
              std::move(spec.manifest), std::move(spec.templates)});
}

}  // namespace

bool hasCurrentStandIns(const Inventory& inventory, const std::map<ServiceName, Desired>& all) {
  size_t needed = 0;
  for (const auto& [service, desired] : all) {
    if (!needsStandIn(inventory, service, desired)) continue;
    if (!currentStandIn(inventory, service, desired)) return false;
    ++needed;
  }
  return needed == inventory.stand_ins.size();
}

Result<std::shared_ptr<const Inventory>> readTeamServices(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  if (inventory.teams.empty()) return nullptr;
  operation.fleet.beginOnDemand(Need::kShim);
  operation.fleet.begin(inventory.registry_hosts, Need::kShim);
  CCTL_TRY(auto batch,
           registry::RegisterSnapshot::take(operation.registers, allDesiredRegisters(inventory)));
  CCTL_TRY(const auto all, readAllDesired(batch));
  if (hasCurrentStandIns(inventory, all)) return nullptr;

  std::vector<ServiceName> services;
  for (const auto& [service, desired] : all)
    if (needsStandIn(inventory, service, desired)) services.push_back(service);
  const auto fetched = forEachOf<std::shared_ptr<const StandIn>>(
      operation.fleet, services,
      [&](const ServiceName& one) { return fetchStandIn(operation, one, all.at(one)); });
  if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
  StandIns deployed;
  for (size_t i = 0; i < services.size(); ++i)
    if (fetched[i])
      deployed.emplace(services[i], *fetched[i]);
    else if (operation.team.empty() || operation.team == inventory.teamOf(services[i])->name)
      operation.warnOnce(services[i].str(),
                         "its deployed manifest is unknown: " + fetched[i].error().message);
  return std::make_shared<const Inventory>(withStandIns(inventory, deployed));
}

uint64_t usedMemoryOfTeam(const Inventory& inventory, const Team& team,
                          const std::function<size_t(const ServiceName&)>& count_instances) {
  uint64_t used = 0;
  for (const auto& [service, deployed] : inventory.stand_ins)
    if (checkTeamName(inventory, team, service))
      used += count_instances(service) * quotaOfInstance(deployed->manifest);
  return used;
}

Result<void> checkHasManifest(const Operation& operation, const ServiceName& name) {
  const Inventory& inventory = operation.inventory();
  for (const ServiceName& process : inventory.processesOf(name))
    if (const Manifest* manifest = inventory.findService(process);
        manifest != nullptr && manifest->is_stand_in)
      return fail(Code::kRefused,
                  "{}: nothing was changed: the team {} deploys it, with its token, from a "
                  "repository that has its manifest",
                  name, inventory.teamOf(process)->name);
  return {};
}

}  // namespace cctl::ops

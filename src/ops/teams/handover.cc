#include "ops/teams/handover.h"

#include <algorithm>
#include <set>
#include <utility>

#include "model/config/defaults.h"
#include "model/config/team_rules.h"
#include "model/core/node_set.h"
#include "model/place/placement.h"
#include "model/render/value_uses.h"
#include "ops/artifacts/specs.h"
#include "ops/core/audit_entry.h"
#include "ops/teams/team_record.h"

namespace cctl::ops {
namespace {

// Otherwise `apply` would remove the processes of an application that was meant for a team.
Result<void> checkApplicationsPassWhole(const Inventory& inventory,
                                        const std::map<ServiceName, Desired>& all) {
  for (const auto& [service, desired] : all) {
    const ServiceName application(desired.application.value_or(""));
    if (application.empty() || inventory.asWritten().hasService(service) ||
        inventory.teamOf(application) == inventory.teamOf(service))
      continue;
    return fail(Code::kRefused,
                "nothing was changed: {} is a process of {}, and `teams` gives the two names to "
                "different owners; give a team both, or neither",
                service, application);
  }
  return {};
}

Result<OwnerChange> handOver(const Inventory& inventory, const Team& team, const ServiceName& name,
                             const Desired& desired) {
  OwnerChange change{
      name, team.name, desired.spec_digest,
      fmt::format("{} passes to the team {}, with its data, logs and releases", name, team.name)};
  if (desired.spec_digest.empty()) return change;
  const auto known = inventory.stand_ins.find(name);
  if (known == inventory.stand_ins.end() || known->second->digest != desired.spec_digest)
    return fail(Code::kUnreachable,
                "{}: nothing was changed: its deployed spec is unknown, so it cannot pass to the "
                "team {}; run the same command when one of its hosts answers",
                name, team.name);
  const StandIn& deployed = *known->second;
  const Inventory with_spec = withSpec(inventory, {deployed.manifest, deployed.templates, {}});
  if (const auto admitted = checkTeamManifest(with_spec, team, deployed.manifest); !admitted)
    return fail(Code::kRefused,
                "{}\nto hand {} over to the team {}, first correct and deploy it, or retire it",
                admitted.error().message, name, team.name);
  ValueNames values = valuesUsedBy(with_spec, deployed.manifest).names;
  for (const std::string& secret : ingressSecretsOf(deployed.manifest))
    values.insert("secret." + secret);
  std::erase_if(values, [](const std::string& one) { return std::ranges::count(one, '.') > 1; });
  if (!values.empty())
    change.text += fmt::format(", and the deployed values of {}", fmt::join(values, ", "));
  return change;
}

}  // namespace

Result<std::vector<OwnerChange>> findOwnerChanges(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  std::vector<OwnerChange> changes;
  if (inventory.teams.empty()) return changes;
  CCTL_TRY(const TeamClaims claims, readTeamClaims(operation.registers));
  CCTL_TRY(auto all, readAllDesired(operation.registers));
  CCTL_CHECK(checkApplicationsPassWhole(inventory, all));
  CCTL_TRY(std::set<ServiceName> names, readUsedNames(operation.registers));
  for (const auto& [name, claim] : claims) names.insert(name);
  for (const ServiceName& name : names) {
    const Team* team = inventory.teamOf(name);
    if (team != nullptr && !isClaimedBy(claims, inventory, team->name, name)) {
      CCTL_TRY(changes.emplace_back(), handOver(inventory, *team, name, all[name]));
    } else if (claims.contains(name) && inventory.asWritten().hasService(name)) {
      changes.push_back(
          {.name = name,
           .text = fmt::format("{} returns from the team {}", name, claims.at(name).team)});
    }
  }
  return changes;
}

// The audit comes first, so that a killed command leaves no unrecorded access.
Result<void> recordOwnerChanges(Operation& operation, const std::vector<OwnerChange>& changes) {
  if (changes.empty()) return {};
  for (const OwnerChange& one : changes)
    tryToRecordInAudit(operation, AuditChain::kAccess, "handover", one.text);
  return updateTeamClaims(operation.registers, [&](TeamClaims& claims) {
    for (const OwnerChange& one : changes)
      if (one.team.empty())
        claims.erase(one.name);
      else
        claims[one.name] = {.team = one.team, .handed_spec = one.spec};
    return Result<void>();
  });
}

Result<bool> isKeptForTeam(Operation& operation, const ServiceName& service) {
  if (operation.inventory().teamOf(service) != nullptr) return true;
  CCTL_TRY(const TeamClaims claims, readTeamClaims(operation.registers));
  if (!claims.contains(service)) return false;
  operation.warnOnce(service.str(),
                     fmt::format("stays, although the team {} no longer has it; add its manifest, "
                                 "or run 'clusterctl retire {}'",
                                 claims.at(service).team, service));
  return true;
}

void warnOfSharedHosts(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  for (const auto& [name, team] : inventory.teams) {
    if (!operation.team.empty() && operation.team != name) continue;
    std::set<HostName> shared;
    for (const auto& [service, manifest] : inventory.services)
      if (inventory.teamOf(service) != &team && !isBuiltIn(service))
        for (const HostName& host : eligibleHosts(inventory, manifest))
          if (isHostOfTeam(inventory, team, host)) shared.insert(host);
    if (!shared.empty())
      operation.warnOnce(
          "", fmt::format("the team {} shares {} with another owner; every program on a host can "
                          "use the links of all services there",
                          name, foldNames(shared)));
  }
}

}  // namespace cctl::ops

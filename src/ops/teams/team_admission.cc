#include "ops/teams/team_admission.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "base/text.h"
#include "model/config/team_rules.h"
#include "ops/artifacts/specs.h"
#include "ops/ingress/ingress_record.h"
#include "ops/state/lock.h"
#include "ops/state/open_change.h"
#include "ops/state/read_sets.h"
#include "ops/teams/team_record.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {
namespace {

constexpr std::ptrdiff_t kMostNamesOfTeam = 1'000;  // so that no team fills the register

// The services, and the applications whose releases and account they use.
std::set<ServiceName> withRelatives(const Inventory& inventory,
                                    const std::set<ServiceName>& names) {
  std::set<ServiceName> all;
  for (const ServiceName& name : names) {
    all.insert(inventory.applicationOf(name));
    for (const ServiceName& process : inventory.processesOf(name)) all.insert(process);
  }
  return all;
}

// The name itself, or one that may have been a process of it, and so had its account. Empty if the
// name is free.
ServiceName findEarlierUse(const Inventory& inventory, const TeamClaims& claims,
                           const std::set<ServiceName>& used, const Team& team,
                           const ServiceName& name) {
  if (claims.contains(name) || used.contains(name)) return name;
  for (const ServiceName& other : used) {
    const Team* owner = inventory.teamOf(other);
    const bool has_other_owner =
        inventory.asWritten().hasService(other) || (owner != nullptr && owner->name != team.name);
    if (other.str().starts_with(name.str() + "-") && !has_other_owner &&
        !isClaimedBy(claims, inventory, team.name, other))
      return other;
  }
  return {};
}

// The platform may have given a domain away without having applied its own manifests.
Result<void> checkDomainsAreFree(Operation& operation, const Team& team, const Manifest& manifest) {
  if (manifest.routes.empty() || !operation.inventory().ingress) return {};
  CCTL_TRY(const IngressRecord record, readIngressRecord(operation.registers));
  for (const HttpRoute& route : record.routes)
    if (std::ranges::contains(manifest.routes, route.host, &HttpRoute::host) &&
        !checkTeamName(operation.inventory(), team, ServiceName(route.service)))
      return fail(Code::kRefused,
                  "{}: nothing was changed: another owner's service still has a route for {}; an "
                  "operator must remove that first",
                  manifest.service, route.host);
  return {};
}

// The bytes of a service as it is deployed. If its spec is lost, its last reservation counts.
uint64_t deployedUse(Operation& operation, const ServiceName& service, const Desired& desired,
                     const TeamClaims& claims) {
  if (desired.spec_digest.empty()) return 0;
  const Inventory& inventory = operation.inventory();
  if (const auto known = inventory.stand_ins.find(service);
      known != inventory.stand_ins.end() && known->second->digest == desired.spec_digest)
    return quotaOfInstance(known->second->manifest) * desired.placement.size();
  if (const Result<Spec> spec =
          fetchSpec(operation, service, desired.spec_digest, hostsToAsk(inventory, desired)))
    return quotaOfInstance(spec->manifest) * desired.placement.size();
  return claims.contains(service) ? claims.at(service).reserved : 0;
}

struct Growth {
  bool of_any = false;
  bool in_all = false;
};

// The placement of an open rollout mixes two specs, so it proves no size.
Result<Growth> findGrowth(Operation& operation, const TeamNeeds& needs, const TeamClaims& claims) {
  Growth growth;
  uint64_t before = 0;
  uint64_t after = 0;
  for (const auto& [service, bytes] : needs) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
    const uint64_t now = isOpen(desired) ? 0 : deployedUse(operation, service, desired, claims);
    growth.of_any |= bytes > now;
    before += now;
    after += bytes;
  }
  growth.in_all = after > before;
  return growth;
}

// The locks are read before the services, so a rollout that ends meanwhile counts in one of them.
Result<uint64_t> useOfOtherServices(Operation& operation, const Team& team, const TeamNeeds& needs,
                                    const TeamClaims& claims) {
  const Inventory& inventory = operation.inventory();
  CCTL_TRY(const std::vector<LockState> locks, readAllLocks(operation.registers));
  CCTL_TRY(auto batch,
           registry::RegisterSnapshot::take(operation.registers, allDesiredRegisters(inventory)));
  CCTL_TRY(auto all, readAllDesired(batch));
  for (const auto& [service, claim] : claims) all.try_emplace(service);
  uint64_t sum = 0;
  for (const auto& [service, desired] : all) {
    if (needs.contains(service) || !checkTeamName(inventory, team, service)) continue;
    const TeamClaim claim = claims.contains(service) ? claims.at(service) : TeamClaim();
    const bool is_under_way =
        isOpen(desired) || std::ranges::any_of(locks, [&](const auto& one) {
          return one.service == service.str() && one.holder.id == claim.lock && !one.expired();
        });
    sum += std::max(deployedUse(operation, service, desired, claims),
                    is_under_way ? claim.reserved : 0);
  }
  return sum;
}

Result<void> checkFitsQuota(Operation& operation, const Team& team, const TeamNeeds& needs,
                            const TeamClaims& claims) {
  CCTL_TRY(const uint64_t others, useOfOtherServices(operation, team, needs, claims));
  uint64_t own = 0;
  for (const auto& [service, bytes] : needs) own += bytes;
  if (own + others <= team.memory) return {};
  return fail(Code::kRefused,
              "nothing was changed: with this, the team's instances would have {} of "
              "`limits.memory`, and its quota is {}; an operator can change `teams.{}.memory` in "
              "cluster.yaml",
              humanSize(own + others), humanSize(team.memory), team.name);
}

}  // namespace

Result<const Team*> teamOfOperation(const Operation& operation) {
  const auto& teams = operation.inventory().teams;
  if (const auto found = teams.find(operation.team); found != teams.end()) return &found->second;
  return fail(Code::kRefused, "nothing was changed: the masters' cluster.yaml has no team \"{}\"",
              operation.team);
}

Result<void> checkTeamOwns(Operation& operation, const std::set<ServiceName>& names) {
  if (operation.team.empty()) return {};
  CCTL_TRY(const Team* team, teamOfOperation(operation));
  const Inventory& inventory = operation.inventory();
  CCTL_TRY(const TeamClaims claims, readTeamClaims(operation.registers));
  std::optional<std::set<ServiceName>> used;
  for (const ServiceName& name : withRelatives(inventory, names)) {
    CCTL_CHECK(checkTeamName(inventory, *team, name));
    if (isClaimedBy(claims, inventory, team->name, name)) continue;
    if (!used) {
      CCTL_TRY(used, readUsedNames(operation.registers));
    }
    if (const ServiceName earlier = findEarlierUse(inventory, claims, *used, *team, name);
        !earlier.empty())
      return fail(Code::kRefused,
                  "{}: nothing was changed: another owner has deployed {}, and has not handed it "
                  "over; an operator does that with `teams.{}.services`, and 'clusterctl apply' "
                  "over SSH",
                  name, earlier, team->name);
  }
  return {};
}

Result<void> admitTeamSpec(Operation& operation, const Inventory& inventory,
                           const Manifest& manifest, TeamSpecUse use) {
  if (operation.team.empty()) return {};
  CCTL_TRY(const Team* team, teamOfOperation(operation));
  std::set<ServiceName> names{manifest.service};
  if (manifest.isGuest()) names.insert(manifest.data_of);
  CCTL_CHECK(checkTeamOwns(operation, names));
  CCTL_CHECK(checkTeamManifest(inventory, *team, manifest));
  if (use == TeamSpecUse::kOwnOnly && manifest.team != team->name)
    return fail(Code::kRefused,
                "{}: nothing was changed: these settings were deployed by another owner; the team "
                "can run commands with, and roll back to, only what it has deployed itself",
                manifest.service);
  return checkDomainsAreFree(operation, *team, manifest);
}

Result<void> checkTeamHost(const Operation& operation, const HostName& host) {
  if (operation.team.empty()) return {};
  CCTL_TRY(const Team* team, teamOfOperation(operation));
  if (isHostOfTeam(operation.inventory(), *team, host)) return {};
  return fail(Code::kRefused,
              "nothing was changed: {} is not in the group {}; an operator can change "
              "`teams.{}.hosts` in cluster.yaml",
              host, team->hosts, team->name);
}

Result<void> checkTeamQuota(Operation& operation, const TeamNeeds& needs) {
  if (operation.team.empty()) return {};
  CCTL_TRY(const Team* team, teamOfOperation(operation));
  CCTL_TRY(const TeamClaims claims, readTeamClaims(operation.registers));
  CCTL_TRY(const Growth growth, findGrowth(operation, needs, claims));
  return growth.in_all ? checkFitsQuota(operation, *team, needs, claims) : Result<void>();
}

Result<void> reserveForTeam(Operation& operation, const TeamNeeds& needs, const std::string& lock) {
  if (operation.team.empty()) return {};
  CCTL_TRY(const Team* team, teamOfOperation(operation));
  std::set<ServiceName> names;
  for (const auto& [service, bytes] : needs)
    names.insert({service, operation.inventory().applicationOf(service)});
  CCTL_TRY(const TeamClaims known, readTeamClaims(operation.registers));
  CCTL_TRY(const Growth growth, findGrowth(operation, needs, known));
  if (!growth.of_any &&
      std::ranges::all_of(names, [&](const ServiceName& name) { return known.contains(name); }))
    return {};
  operation.reached("reserve");
  return updateTeamClaims(operation.registers, [&](TeamClaims& claims) -> Result<void> {
    if (growth.in_all) CCTL_CHECK(checkFitsQuota(operation, *team, needs, claims));
    for (const ServiceName& name : names)
      if (claims.try_emplace(name, TeamClaim{.team = team->name}).first->second.team != team->name)
        return fail(Code::kRefused, "{}: nothing was changed: it has passed to another team", name);
    for (const auto& [service, bytes] : needs) {
      claims.at(service).reserved = bytes;
      claims.at(service).lock = lock;
    }
    const auto is_own = [&](const auto& one) { return one.second.team == team->name; };
    if (claims.size() > known.size() && std::ranges::count_if(claims, is_own) > kMostNamesOfTeam)
      return fail(Code::kRefused,
                  "nothing was changed: a team may use {} names, with those that it has retired; "
                  "use one of those again",
                  kMostNamesOfTeam);
    return {};
  });
}

}  // namespace cctl::ops

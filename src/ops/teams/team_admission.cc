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
#include "registry/register_snapshot.h"

namespace cctl::ops {
namespace {

constexpr std::ptrdiff_t kMostNamesOfTeam = 1'000;  // so that no team fills the register
constexpr size_t kMostRoutesOfTeam = 25;            // or one for each of its domains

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
Result<void> checkDomainsAreFree(const Inventory& inventory, const Team& team,
                                 const Manifest& manifest, const IngressRecord& record) {
  for (const HttpRoute& route : record.routes)
    if (std::ranges::contains(manifest.routes, route.host, &HttpRoute::host) &&
        !checkTeamName(inventory, team, ServiceName(route.service)))
      return fail(Code::kRefused,
                  "{}: nothing was changed: another owner's service still has a route for {}; an "
                  "operator must remove that first",
                  manifest.service, route.host);
  return {};
}

// All owners share the cluster's routes. Those of the team's other services count as they are
// deployed, as an unfinished rollout has recorded them, and as the team has just sent them.
Result<void> checkNumberOfRoutes(const Inventory& inventory, const Team& team,
                                 const Manifest& manifest, const IngressRecord& record) {
  std::set<std::string> deployed;  // of this service
  std::set<std::string> all;
  const auto add = [&](const ServiceName& service, const HttpRoute& route) {
    if (checkTeamName(inventory, team, service))
      (service == manifest.service ? deployed : all).insert(route.address());
  };
  for (const HttpRoute& route : record.routes) add(ServiceName(route.service), route);
  for (const auto& [name, one] : inventory.stand_ins)
    for (const HttpRoute& route : one->manifest.routes) add(name, route);
  for (const auto& [name, other] : inventory.services)
    if (name != manifest.service)
      for (const HttpRoute& route : other.routes) add(name, route);
  for (const HttpRoute& route : manifest.routes) all.insert(route.address());
  const size_t most = std::max(kMostRoutesOfTeam, team.domains.size());
  const auto is_new = [&](const HttpRoute& one) { return !deployed.contains(one.address()); };
  if (all.size() <= most || std::ranges::none_of(manifest.routes, is_new)) return {};
  return fail(Code::kRefused,
              "{}: nothing was changed: with this `route`, the team would have {} routes, and it "
              "may have {}; an operator can allow one for each name in `teams.{}.domains`",
              manifest.service, all.size(), most, team.name);
}

Result<void> checkTeamRoutes(Operation& operation, const Team& team, const Manifest& manifest) {
  if (manifest.routes.empty()) return {};
  const Inventory& inventory = operation.inventory();
  // Only a warning, because environments share their manifests.
  if (!inventory.ingress)
    operation.warnOnce(manifest.service.str(),
                       "its `route` has no effect, because the cluster has no ingress; an operator "
                       "can add `ingress` to cluster.yaml");
  IngressRecord record;
  if (inventory.ingress) {
    CCTL_TRY(record, readIngressRecord(operation.registers));
  }
  CCTL_CHECK(checkDomainsAreFree(inventory, team, manifest, record));
  return checkNumberOfRoutes(inventory, team, manifest, record);
}

TeamSizes reservedSizes(const TeamClaims& claims, const ServiceName& service) {
  return claims.contains(service) ? claims.at(service).reserved : TeamSizes();
}

// Whether its instances may have different specs.
bool hasMixedSpecs(const Desired& desired) {
  return isOpen(desired) || !desired.targets.behind.empty();
}

// Of a service as it is deployed. If its spec is lost, its last reservation counts.
TeamSizes deployedSizes(Operation& operation, const ServiceName& service, const Desired& desired,
                        const TeamClaims& claims) {
  if (desired.spec_digest.empty()) return {};
  const auto with = [&](const Manifest& manifest) {
    return withTeamSize({}, {desired.placement.size(), quotaOfInstance(manifest)});
  };
  const Inventory& inventory = operation.inventory();
  if (const auto known = inventory.stand_ins.find(service);
      known != inventory.stand_ins.end() && known->second->digest == desired.spec_digest)
    return with(known->second->manifest);
  if (const Result<Spec> spec =
          fetchSpec(operation, service, desired.spec_digest, hostsToAsk(inventory, desired)))
    return with(spec->manifest);
  return reservedSizes(claims, service);
}

struct Reservation {
  std::map<ServiceName, TeamSizes> sizes;  // that each service can have during the rollout
  bool grows = false;
};

// The placement of an open rollout mixes two specs, so it proves no size.
Result<Reservation> findReservation(Operation& operation, const TeamNeeds& needs,
                                    const TeamClaims& claims) {
  Reservation reservation;
  for (const auto& [service, size] : needs) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
    const TeamSizes deployed = deployedSizes(operation, service, desired, claims);
    TeamSizes sizes = hasMixedSpecs(desired) ? reservedSizes(claims, service) : TeamSizes();
    if (sizes.empty() || !isOpen(desired))
      for (const TeamSize& one : deployed) sizes = withTeamSize(std::move(sizes), one);
    reservation.sizes[service] = withTeamSize(std::move(sizes), size);
    reservation.grows |= isOpen(desired) || withTeamSize(deployed, size) != deployed;
  }
  return reservation;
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
        hasMixedSpecs(desired) || std::ranges::any_of(locks, [&](const auto& one) {
          return one.service == service.str() && one.holder.id == claim.lock && !one.expired();
        });
    sum += std::max(peakOfTeamSizes(deployedSizes(operation, service, desired, claims)),
                    is_under_way ? peakOfTeamSizes(claim.reserved) : 0);
  }
  return sum;
}

Result<void> checkFitsQuota(Operation& operation, const Team& team, const TeamNeeds& needs,
                            const Reservation& reservation, const TeamClaims& claims) {
  if (!reservation.grows) return {};
  CCTL_TRY(const uint64_t others, useOfOtherServices(operation, team, needs, claims));
  uint64_t peak = others;
  for (const auto& [service, sizes] : reservation.sizes) peak += peakOfTeamSizes(sizes);
  if (peak <= team.memory) return {};
  uint64_t at_end = others;
  for (const auto& [service, size] : needs) at_end += size.instances * size.bytes;
  const bool fits_at_end = at_end <= team.memory;
  return fail(Code::kRefused,
              "nothing was changed: {}, the team's instances would have {} of `limits.memory`, and "
              "its quota is {}; {}an operator can change `teams.{}.memory` in cluster.yaml",
              fits_at_end ? "while old and new instances are mixed" : "with this",
              humanSize(fits_at_end ? peak : at_end), humanSize(team.memory),
              fits_at_end ? "first deploy only what shrinks, or " : "", team.name);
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
  return checkTeamRoutes(operation, *team, manifest);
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
  CCTL_TRY(const Reservation reservation, findReservation(operation, needs, claims));
  return checkFitsQuota(operation, *team, needs, reservation, claims);
}

Result<void> reserveForTeam(Operation& operation, const TeamNeeds& needs, const std::string& lock) {
  if (operation.team.empty()) return {};
  CCTL_TRY(const Team* team, teamOfOperation(operation));
  std::set<ServiceName> names;
  for (const auto& [service, size] : needs)
    names.insert({service, operation.inventory().applicationOf(service)});
  CCTL_TRY(const TeamClaims known, readTeamClaims(operation.registers));
  CCTL_TRY(const Reservation reservation, findReservation(operation, needs, known));
  const auto is_recorded = [&](const auto& one) {
    return reservedSizes(known, one.first) == one.second;
  };
  if (!reservation.grows && std::ranges::all_of(reservation.sizes, is_recorded) &&
      std::ranges::all_of(names, [&](const ServiceName& name) { return known.contains(name); }))
    return {};
  operation.reached("reserve");
  return updateTeamClaims(operation.registers, [&](TeamClaims& claims) -> Result<void> {
    CCTL_CHECK(checkFitsQuota(operation, *team, needs, reservation, claims));
    for (const ServiceName& name : names)
      if (claims.try_emplace(name, TeamClaim{.team = team->name}).first->second.team != team->name)
        return fail(Code::kRefused, "{}: nothing was changed: it has passed to another team", name);
    for (const auto& [service, sizes] : reservation.sizes) {
      claims.at(service).reserved = sizes;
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

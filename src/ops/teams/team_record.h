// The register `teams`: which team has which name, and the memory that its commands have reserved.
//
// cluster.yaml says which names a team may have. This record says which of them it has, because a
// name that was in use brings its data along, and so passes to a team only by an operator's
// `apply`.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>

#include "model/config/inventory.h"
#include "registry/register.h"

namespace cctl::ops {

// Of a service or an application. It outlasts `retire`, as the service's data does.
struct TeamClaim {
  std::string team{};
  std::string handed_spec{};  // the digest of the spec that an operator has checked and handed over
  // The bytes of the last rollout that grew, and the ID of its lock. They count while that lock is
  // held, or a rollout is open.
  uint64_t reserved = 0;
  std::string lock{};
};
using TeamClaims = std::map<ServiceName, TeamClaim>;

[[nodiscard]] Result<TeamClaims> readTeamClaims(registry::Registers& registers);
// Calls `change` again if another writer was faster.
[[nodiscard]] Result<void> updateTeamClaims(registry::Registers& registers,
                                            const std::function<Result<void>(TeamClaims&)>& change);

// Whether `claims` gives `name` to `team`, and no other owner has deployed under it since.
bool isClaimedBy(const TeamClaims& claims, const Inventory& inventory, const std::string& team,
                 const ServiceName& name);

// The services that are deployed or retired, and so may have data.
[[nodiscard]] Result<std::set<ServiceName>> readUsedNames(registry::Registers& registers);

}  // namespace cctl::ops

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
#include <vector>

#include "model/config/inventory.h"
#include "registry/register.h"

namespace cctl::ops {

// What a service takes of its team's `memory` with one spec.
struct TeamSize {
  uint64_t instances = 0;
  uint64_t bytes = 0;  // of each
  bool operator==(const TeamSize&) const = default;
};
// The sizes between which a service may be, because a rollout changes one instance after another.
// The instances fall, and the bytes rise, from each entry to the next.
using TeamSizes = std::vector<TeamSize>;

// Adds `size`, and drops each entry that another exceeds in both numbers.
TeamSizes withTeamSize(TeamSizes sizes, TeamSize size);
// The most bytes that a mix of these can take. Between 4 instances of 1G and 1 of 3G, that is 6G.
uint64_t peakOfTeamSizes(const TeamSizes& sizes);

// Of a service or an application. It outlasts `retire`, as the service's data does.
struct TeamClaim {
  std::string team{};
  std::string handed_spec{};  // the digest of the spec that an operator has checked and handed over
  // Of the last rollout and the unfinished ones before it, and the ID of its lock. They count while
  // that lock is held, or not all instances have the same spec.
  TeamSizes reserved{};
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

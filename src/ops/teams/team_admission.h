// Decides what a team's token may change. Each function does nothing for an operation without a
// team, and refuses with kRefused.
#pragma once

#include <map>
#include <set>
#include <string>

#include "ops/core/operation.h"
#include "ops/teams/team_record.h"

namespace cctl::ops {

// Refuses an operation without a team too, or whose team has left cluster.yaml.
[[nodiscard]] Result<const Team*> teamOfOperation(const Operation& operation);

// The team must have these services or applications, or they must never have been in use.
[[nodiscard]] Result<void> checkTeamOwns(Operation& operation, const std::set<ServiceName>& names);

// An operator's spec has the operator's secrets, and its processes are not confined.
enum class TeamSpecUse {
  kAsDeployed,  // it starts again, or in further instances
  kOwnOnly,     // it is deployed or rolled back to, or it runs a command that the team has chosen
};
// The one check of every spec that a team's token starts. `inventory` has `manifest`.
[[nodiscard]] Result<void> admitTeamSpec(Operation& operation, const Inventory& inventory,
                                         const Manifest& manifest, TeamSpecUse use);

[[nodiscard]] Result<void> checkTeamHost(const Operation& operation, const HostName& host);

// What each service takes once a rollout has ended.
using TeamNeeds = std::map<ServiceName, TeamSize>;
// The quota must also hold wherever the rollout is interrupted.
// A team that exceeds its quota may still deploy what does not grow.
[[nodiscard]] Result<void> checkTeamQuota(Operation& operation, const TeamNeeds& needs);
// The same by compare-and-set, under the lock with this ID. It also claims the names.
[[nodiscard]] Result<void> reserveForTeam(Operation& operation, const TeamNeeds& needs,
                                          const std::string& lock);

}  // namespace cctl::ops

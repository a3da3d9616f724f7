// Decides whether a team may run a manifest. Every spec that a team's token starts passes here,
// whether it was sent just now, is rolled back to, or was handed over by an operator. Pure.
//
// Each refusal is kRefused, and names the key, its limit, and who can change that.
#pragma once

#include <cstdint>

#include "base/result.h"
#include "model/config/inventory.h"

namespace cctl {

// Checks which keys a team has written in the manifest of one process, before they are read.
[[nodiscard]] Result<void> checkTeamKeys(const Node& manifest);

// Checks the keys and their values. `inventory` has the manifest, and its templates.
[[nodiscard]] Result<void> checkTeamManifest(const Inventory& inventory, const Team& team,
                                             const Manifest& manifest);

// kRefused unless cluster.yaml gives the team this name.
[[nodiscard]] Result<void> checkTeamName(const Inventory& inventory, const Team& team,
                                         const ServiceName& name);

bool isHostOfTeam(const Inventory& inventory, const Team& team, const HostName& host);

// The bytes that each instance takes of its team's `memory`.
uint64_t quotaOfInstance(const Manifest& manifest);

inline constexpr Millis kLongestTeamWait = std::chrono::hours(1);  // so that hosts can drain

}  // namespace cctl

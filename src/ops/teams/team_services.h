// Teams own services that the platform's inventory has no file for. This folder lets commands see
// those, and keeps a team's token within its entry in cluster.yaml.
//
// 1. Every command gets the deployed specs of teams as stand-ins (this file). A team's command also
//    gets the manifests and secrets that its client has sent (team_request.h).
// 2. Whatever a team's token starts passes team_admission.h, last under the service's lock.
// 3. Only an operator's `apply` gives a team a name that was in use (handover.h).
//
// The rules for a manifest are pure, and in model/config/team_rules.h.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>

#include "ops/core/operation.h"

namespace cctl::ops {

// Pure. Whether the stand-ins of `inventory` are those that `all` calls for.
bool hasCurrentStandIns(const Inventory& inventory, const std::map<ServiceName, Desired>& all);

// The operation's inventory with current stand-ins, or null if it has them already. It fetches only
// the specs that have changed. One that no reachable host has causes a warning.
[[nodiscard]] Result<std::shared_ptr<const Inventory>> readTeamServices(Operation& operation);

// Pure. The bytes that the deployed specs of a team take of its `memory`, without what unfinished
// rollouts have reserved. `count_instances` returns how many instances of a service are placed.
uint64_t usedMemoryOfTeam(const Inventory& inventory, const Team& team,
                          const std::function<size_t(const ServiceName&)>& count_instances);

// kRefused if the manifest of this service or application is only a stand-in.
[[nodiscard]] Result<void> checkHasManifest(const Operation& operation, const ServiceName& name);

}  // namespace cctl::ops

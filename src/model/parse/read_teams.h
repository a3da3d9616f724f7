// Reads and checks `teams` in the platform's cluster.yaml, and the cluster.yaml of a team.
#pragma once

#include <string>

#include "model/config/inventory.h"
#include "model/core/node.h"
#include "model/core/problem.h"

namespace cctl {

// Call it after `groups` was read.
void readTeams(const Node& node, Inventory& inventory, Problems& problems);

// Checks that the teams share no name or domain with each other or with the platform, and no host
// with the cluster's own machinery.
void checkTeams(const Inventory& inventory, Problems& problems);

// In place of readCluster(), for a file with `team`.
void readTeamCluster(const Node& node, const std::string& directory, Inventory& inventory,
                     Problems& problems);

// The manifest of one process, with what a team need not write: `user: auto`, its group in `place`,
// and `ordered: false` in its links to other owners.
Node withTeamDefaults(const Node& manifest, const Team& team);

// A copy of a map in which `key` has this value. The key keeps its position.
Node withKey(const Node& map, const std::string& key, Node value);

}  // namespace cctl

// Decides how to recover from an interrupted rollout or move.
#pragma once

#include "ops/plan/orphans.h"

namespace cctl::ops {

struct FinishedMoves {
  std::vector<Endpoint> arrived;      // ready on the new host and nowhere else, but not published
  std::map<int, std::string> places;  // the desired placement must follow to these hosts
};
FinishedMoves findFinishedMoves(const Snapshot& snapshot);

// Whether the instance is at the deployed version and runs or was stopped by an operator. Of a
// service that was never deployed, nothing may be there.
bool runsAsDesired(const InstanceId& id, const Desired& desired,
                   const std::vector<protocol::InstanceStatus>& instances);
// Whether that holds for every placed instance, and there is no orphan. False if a host with a
// placed instance was not reached, unless only other instances were moved.
bool allRunAsDesired(const Snapshot& snapshot);

// Whether the host on which the instance is placed has it, and does not miss its data.
bool hasItsData(const Snapshot& snapshot, int index);

}  // namespace cctl::ops

// Places the instances of a rollout. A stateful instance returns to its data.
#pragma once

#include "ops/change/wanted.h"

namespace cctl::ops {

struct NewPlacement {
  Placement before;  // where the instances are, or else their data
  Placement after;   // of a move: only the instances that move
};
// `earlier` has the services that the same command rolls out before this one. It warns of hosts
// that the change overcommits, or refuses that for a written `limits.reserve`.
[[nodiscard]] Result<NewPlacement> observePlacement(Operation& operation,
                                                    const WantedService& wanted,
                                                    const Desired& desired,
                                                    const Placements& earlier);

}  // namespace cctl::ops

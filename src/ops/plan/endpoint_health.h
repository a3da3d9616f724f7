// The part of findDifferences() that decides the states and addresses of published endpoints.
#pragma once

#include "ops/plan/differences.h"

namespace cctl::ops {

// The instances of `outdated` are published again only if no other is ready.
std::vector<StateDifference> findHealthDifferences(const Snapshot& snapshot,
                                                   const std::set<int>& outdated);

}  // namespace cctl::ops

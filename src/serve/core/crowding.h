// The problems of placement, and the moves that they advise: a service whose instances would fail
// together or do not meet its `place`, and a host whose memory is overcommitted.
#pragma once

#include "serve/core/placement_cache.h"
#include "serve/core/problems.h"

namespace cctl::serve {

// Each of these takes a pass over all instances, and `overcommit` may plan a whole `rebalance`.
struct CrowdingCaches {
  PlacementCache<Occupancy> occupancy_for_advice;
  PlacementCache<ClusterProblems> overcommit;
};

// Empty unless another host could take one of them.
ClusterProblems crowdingOf(const ClusterSummary& summary, const ServiceName& name);

// Of the hosts that have a written `limits.reserve`, or that `rebalance` would relieve.
ClusterProblems overcommitProblems(const ClusterSummary& summary);

// Whether `migrate` would find another host for the instance.
bool hasOtherHost(const ClusterSummary& summary, const Placed& placed);

}  // namespace cctl::serve

// Finds the moves that problems advise, chiefly for a service whose instances a failover has left
// on one host, or on hosts with one value of its `spread` label.
#pragma once

#include "serve/core/problems.h"

namespace cctl::serve {

// Empty unless another host could take one of them.
ClusterProblems crowdingOf(const ClusterSummary& summary, const ServiceName& name);

// Whether `migrate` would find another host for the instance.
bool hasOtherHost(const ClusterSummary& summary, const Placed& placed);

}  // namespace cctl::serve

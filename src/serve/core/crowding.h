// Finds a service whose instances a failover has left on one host, or on hosts with one value of
// its `spread` label.
#pragma once

#include "serve/core/problems.h"

namespace cctl::serve {

// Empty unless another host could take one of them.
ClusterProblems crowdingOf(const ClusterSummary& summary, const ServiceName& name);

}  // namespace cctl::serve

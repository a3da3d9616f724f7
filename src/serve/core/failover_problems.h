// The problems that would keep a service from failing over when a host is lost.
#pragma once

#include "serve/core/problems.h"

namespace cctl::serve {

// A failover that has already failed is part of the problem of its host or its instance.
ClusterProblems failoverProblemsOf(const ClusterSummary& summary, const ServiceName& name);

}  // namespace cctl::serve

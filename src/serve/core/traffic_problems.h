// The problems of one service that the proxies of the ingress have seen.
#pragma once

#include "serve/core/problems.h"

namespace cctl::serve {

// Those that name a cause come first.
ClusterProblems trafficProblemsOf(const ClusterSummary& summary, const ServiceName& name);

}  // namespace cctl::serve

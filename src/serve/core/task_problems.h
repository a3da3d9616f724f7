// Finds a task that has failed in a deploy.
#pragma once

#include "serve/core/problems.h"

namespace cctl::serve {

ClusterProblems taskProblemsOf(const ClusterSummary& summary, const ServiceName& name);

}  // namespace cctl::serve

// Finds the problems that come from a dependency. Pure.
#pragma once

#include "serve/core/problems.h"

namespace cctl::serve {

// A service that fails while a dependency is down gets no rollback as advice. If another problem
// says why that dependency is down, the service's problems follow it, and send no alert beside it.
ClusterProblems groupByCause(const ClusterSummary& summary, ClusterProblems problems);

}  // namespace cctl::serve

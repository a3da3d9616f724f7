// What witnesses have found of the instances on a host that has no heartbeat, but is not down.
#pragma once

#include "serve/core/problems.h"

namespace cctl::serve {

// Adds it to the problem of that host, with what happens next or has to be done.
void addWitnessNotes(const ClusterSummary& summary, const ServiceName& service,
                     bool moves_by_itself, ClusterProblem& problem);

}  // namespace cctl::serve

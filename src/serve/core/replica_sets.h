// The roles in a service with `primary`, and the problems that follow from them.
#pragma once

#include "serve/core/problems.h"

namespace cctl::serve {

// Nullopt for any other service. It must have its `instances`.
std::optional<ReplicaSetSummary> summarizeReplicaSet(const ClusterSnapshot& cluster,
                                                     const ServiceSummary& service, WallTime now);

ClusterProblems replicaSetProblemsOf(const ClusterSummary& summary, const ServiceName& name);

// Whether these services of a dead host are only replica sets that have a primary, and their
// dependencies.
bool outliveTheirHost(const ClusterSummary& summary, const std::vector<std::string>& services);

}  // namespace cctl::serve

// The roles in a service with `primary`, and the problems that follow from them.
#pragma once

#include "serve/core/problems.h"

namespace cctl::serve {

// Nullopt for any other service. It must have its `instances`.
std::optional<GroupSummary> summarizeGroup(const ClusterSnapshot& cluster,
                                           const ServiceSummary& service, WallTime now);

ClusterProblems groupProblemsOf(const ClusterSummary& summary, const ServiceName& name);

// Whether these services of a dead host are only groups that have a primary, and their
// dependencies.
bool outliveTheirHost(const ClusterSummary& summary, const std::vector<std::string>& services);

}  // namespace cctl::serve

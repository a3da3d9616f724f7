// Groups problems into incidents, each of which is one alert. Pure.
//
// The problems that say how a service serves are one incident, because they tend to come together:
// each instance crashes, then the route fails. The critical ones among them are a second one, and
// "nothing serves" is a third, so that an open alert hides nothing worse. Every other problem is an
// incident of its own.
#pragma once

#include "serve/alerts/alert.h"
#include "serve/core/problems.h"

namespace cctl::serve {

enum class ServingLevel { kWarning, kCritical, kDown };
inline constexpr ServingLevel kServingLevels[] = {ServingLevel::kWarning, ServingLevel::kCritical,
                                                  ServingLevel::kDown};

std::string servingIncident(const std::string& service, ServingLevel level);
ServingLevel levelOf(const ClusterProblem& problem);  // of one that is about serving
ServingLevel worstLevelOf(const std::string& service, const ClusterProblems& problems);
std::string incidentOf(const ClusterProblem& problem);

// By name, with the problem that an alert would report. That is null if none may raise one.
std::map<std::string, const ClusterProblem*> findIncidents(const ClusterProblems& problems);

// An outage comes and goes while the instances of its service keep crashing.
bool mayReturn(const std::string& incident, const ClusterProblems& problems);

// Whether the hosts that could show the end of this alert's problem are unreachable.
bool isOutOfSight(const ClusterSnapshot& cluster, const std::string& key, const Alert& alert);

}  // namespace cctl::serve

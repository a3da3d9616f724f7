#include "serve/alerts/incidents.h"

#include <algorithm>

namespace cctl::serve {

std::string servingIncident(const std::string& service, bool is_critical) {
  return fmt::format("{} {}", service, is_critical ? "critical" : "warning");
}

std::string incidentOf(const ClusterProblem& problem) {
  return problem.isAboutServing() ? servingIncident(problem.service, problem.critical)
                                  : problem.id();
}

std::map<std::string, const ClusterProblem*> findIncidents(const ClusterProblems& problems) {
  std::map<std::string, const ClusterProblem*> incidents;
  for (const ClusterProblem& problem : problems) {
    // A warning has not ended while something worse lasts.
    if (problem.isAboutServing()) incidents.try_emplace(servingIncident(problem.service, false));
    const ClusterProblem*& first = incidents[incidentOf(problem)];
    if (first == nullptr && problem.alert) first = &problem;
  }
  return incidents;
}

bool mayReturn(const std::string& incident, const ClusterProblems& problems) {
  return std::ranges::any_of(problems, [&](const ClusterProblem& one) {
    return one.kind == ProblemKind::kCrashing && servingIncident(one.service, true) == incident;
  });
}

bool isOutOfSight(const ClusterSnapshot& cluster, const std::string& key, const Alert& alert) {
  const auto is_silent = [&](const HostName& name) {
    const auto host = cluster.hosts.find(name);
    return host != cluster.hosts.end() && host->second->state != HostState::kUp &&
           !host->second->drained;
  };
  if (alert.service.empty()) return is_silent(HostName(alert.host));
  const auto service = cluster.services.find(ServiceName(alert.service));
  if (service == cluster.services.end()) return false;
  const auto& ingress = cluster.inventory->ingress;
  if (ingress && (key.starts_with("errors/") || key.starts_with("route/")) &&
      std::ranges::all_of(ingress->hosts, is_silent))
    return true;
  std::vector<HostName> hosts;
  for (const auto& [index, host] : service->second->desired.placement)
    if (alert.host.empty() || alert.host == host) hosts.emplace_back(host);
  return !hosts.empty() && std::ranges::all_of(hosts, is_silent);
}

}  // namespace cctl::serve

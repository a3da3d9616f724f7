#include "serve/alerts/incidents.h"

#include <algorithm>
#include <array>

namespace cctl::serve {

std::string servingIncident(const std::string& service, ServingLevel level) {
  constexpr std::array<std::string_view, 3> kNames = {"warning", "critical", "down"};
  return fmt::format("{} {}", service, kNames.at(static_cast<size_t>(level)));
}

ServingLevel levelOf(const ClusterProblem& problem) {
  if (problem.kind == ProblemKind::kServiceDown) return ServingLevel::kDown;
  return problem.critical ? ServingLevel::kCritical : ServingLevel::kWarning;
}

ServingLevel worstLevelOf(const std::string& service, const ClusterProblems& problems) {
  ServingLevel worst = ServingLevel::kWarning;
  for (const ClusterProblem& one : problems)
    if (one.service == service && one.isAboutServing()) worst = std::max(worst, levelOf(one));
  return worst;
}

std::string incidentOf(const ClusterProblem& problem) {
  return problem.isAboutServing() ? servingIncident(problem.service, levelOf(problem))
                                  : problem.id();
}

std::map<std::string, const ClusterProblem*> findIncidents(const ClusterProblems& problems) {
  std::map<std::string, const ClusterProblem*> incidents;
  for (const ClusterProblem& problem : problems) {
    // An incident has not ended while something worse lasts.
    for (const ServingLevel level : kServingLevels)
      if (problem.isAboutServing() && level < levelOf(problem))
        incidents.try_emplace(servingIncident(problem.service, level));
    const ClusterProblem*& first = incidents[incidentOf(problem)];
    if (first == nullptr && problem.alert) first = &problem;
  }
  return incidents;
}

bool mayReturn(const std::string& incident, const ClusterProblems& problems) {
  return std::ranges::any_of(problems, [&](const ClusterProblem& one) {
    return one.kind == ProblemKind::kCrashing &&
           (servingIncident(one.service, ServingLevel::kCritical) == incident ||
            servingIncident(one.service, ServingLevel::kDown) == incident);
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

#include "serve/api/routes.h"

namespace cctl::serve {

std::span<const Route> allRoutes() {
  using enum Access;
  using enum Scope;
  static const std::vector<Route> routes = {
      {"GET", "/healthz", kOpen, getHealth, "*"},
      {"OPTIONS", "/healthz", kOpen, getHealth, "*"},  // the default method of HAProxy's checks
      {"GET", "/metrics", kRead, getMetrics, "", true},
      {"GET", "/api/v1/openapi.json", kAnyToken, getOpenApi},
      {"GET", "/api/v1/executable", kAnyToken, getExecutable},
      {"GET", "/api/v1/session", kAnyToken, getSession},
      {"POST", "/api/v1/session", kLoginCode, postSession},
      {"DELETE", "/api/v1/session", kAnyToken, deleteSession},
      {"GET", "/api/v1/stream", kRead, getStream},

      {"GET", "/api/v1/overview", kRead, getOverview},
      {"GET", "/api/v1/problems", kRead, getProblems, "service host q offset limit"},
      {"GET", "/api/v1/instances", kRead, getInstances,
       "service index host condition q offset limit", false, kFilter},
      {"GET", "/api/v1/services", kRead, getServices, "host health cells q offset limit"},
      {"GET", "/api/v1/services/*", kRead, getService, "cells", false, kPath},
      {"GET", "/api/v1/services/*/settings", kRead, getSettings, "", false, kPath},
      {"GET", "/api/v1/hosts", kRead, getHosts, "state allowed_for q offset limit"},
      {"GET", "/api/v1/hosts/*", kRead, getHost},
      {"GET", "/api/v1/endpoints", kRead, getEndpoints, "service offset limit", false, kFilter},
      {"GET", "/api/v1/dependencies", kRead, getDependencies, "service reverse"},

      {"GET", "/api/v1/status", kRead, getStatus, "service index host state offset limit", true,
       kFilter},
      {"GET", "/api/v1/history", kRead, getHistory, "service offset limit", true, kFilter},
      {"GET", "/api/v1/events", kRead, getEvents, "service index host since until offset limit",
       true, kFilter},
      {"GET", "/api/v1/logs", kRead, getLogs, "service index host lines since until grep follow",
       true, kFilter},
      {"GET", "/api/v1/crashes", kRead, getCrashes, "service index since offset limit", true,
       kFilter},
      {"GET", "/api/v1/timeline", kRead, getTimeline, "service host all since until q offset limit",
       true},
      {"GET", "/api/v1/alerts", kRead, getAlerts, "", true},
      {"GET", "/api/v1/usage", kRead, getUsage, "service index host since", true, kFilter},
      {"GET", "/api/v1/usage/latest", kRead, getLatestUsage, "service host offset limit", true,
       kFilter},
      {"GET", "/api/v1/traffic", kRead, getTraffic, "service route since", true, kFilter},
      {"GET", "/api/v1/links", kRead, getLinks, "service q offset limit", true, kFilter},
      {"GET", "/api/v1/services/*/releases", kRead, getReleases, "", true, kPath},

      {"GET", "/api/v1/actions", kRead, getActions},
      {"POST", "/api/v1/services/*/*", kOperate, postServiceAction, "*", false, kAction},
      {"POST", "/api/v1/hosts/*/*", kOperate, postHostAction, "*"},
      {"POST", "/api/v1/failover/*", kOperate, postFailoverAction, "*"},
      {"POST", "/api/v1/alerts/*", kOperate, postAlertAction, "*", false, kSilence},
      {"POST", "/api/v1/cluster/*", kOperate, postClusterAction, "*"},
      {"GET", "/api/v1/operations", kRead, getOperations, "service offset limit", false, kFilter},
      {"GET", "/api/v1/operations/*", kRead, getOperation, "wait after", false, kOperation},
      {"POST", "/api/v1/operations/*/cancel", kInterrupt, postOperationCancel, "wait", false,
       kOperation},
      {"POST", "/api/v1/commands", kRead, postCommand, "", true, kCommand},
      {"PUT", "/api/v1/services/*/releases/*", kUpload, putRelease, "", true, kPath},

      {"GET", "/v1/agent/self", kRead, getConsulAgent, "*"},
      {"GET", "/v1/status/leader", kRead, getConsulLeader, "*"},
      {"GET", "/v1/catalog/datacenters", kRead, getConsulDatacenters, "*"},
      {"GET", "/v1/catalog/nodes", kRead, getConsulNodes, "*"},
      {"GET", "/v1/catalog/services", kRead, getConsulServices, "*"},
      {"GET", "/v1/catalog/service/*", kRead, getConsulService, "*"},
      {"GET", "/v1/health/service/*", kRead, getConsulServiceHealth, "*"},
      {"GET", "/v1/health/state/*", kRead, getConsulChecks, "*"},
  };
  return routes;
}

Result<Demand> demandOf(const Route& route, Call& call) {
  Demand demand{route.access};
  switch (route.scope) {
    case Scope::kCluster:
      break;
    case Scope::kPath:
      demand.services = {call.captures[0]};
      break;
    case Scope::kAction:
      return demandOfAction(call.captures[0], call.captures[1], call.parameters);
    case Scope::kSilence:
      if (call.captures[0] != "unsilence")
        return demandOfAction(call.parameters.text("service"), "alerts " + call.captures[0],
                              call.parameters);
      demand = demandOfAction("", "alerts unsilence");
      CCTL_CHECK(addServiceOfSilence(call, call.parameters.text("id"), demand));
      break;
    case Scope::kFilter:
      if (call.parameters.has("service")) demand.services = {call.parameters.text("service")};
      break;
    case Scope::kOperation:
      // It may take a read of the registry, which the other tokens do not need.
      if (call.principal.isLimitedToServices() || call.principal.role == ops::TokenRole::kOnCall) {
        CCTL_TRY(OperationReach reach, call.api.operations.reachOf(call.captures[0]));
        demand.services = std::move(reach.services);
        demand.started_by = std::move(reach.token);
      }
      break;
    case Scope::kCommand:
      return readPostedCommand(call);
  }
  return demand;
}

std::optional<std::vector<std::string>> matchPath(std::string_view pattern,
                                                  const std::vector<std::string>& path) {
  std::vector<std::string> captures;
  for (const std::string& segment : path) {
    if (pattern.empty()) return std::nullopt;
    const std::string_view expected = pattern.substr(1, pattern.find('/', 1) - 1);
    pattern.remove_prefix(expected.size() + 1);
    if (expected == "*")
      captures.push_back(segment);
    else if (expected != segment)
      return std::nullopt;
  }
  return pattern.empty() ? std::optional(captures) : std::nullopt;
}

}  // namespace cctl::serve

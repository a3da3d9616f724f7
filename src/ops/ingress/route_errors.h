// Finds the routes on which visitors get errors.
#pragma once

#include "ops/core/operation.h"
#include "ops/ingress/ingress_report.h"

namespace cctl::ops {

// Pure. By service; the texts do not name the last change.
std::map<std::string, RouteErrors> findRouteErrors(const protocol::TrafficReply& traffic);

// Pure. Sets `errors`, `outliers`, `dead` and `servers` from the reply of each proxy.
void judgeTraffic(const std::map<HostName, protocol::TrafficReply>& replies, IngressReport& report);

// Asks these proxies for that, and names the last change of each service with errors.
void observeRouteErrors(Operation& operation, const std::vector<HostName>& proxies,
                        bool canary_waits, IngressReport& report);

// Pure. Compares the canaries with the other instances; empty if they have had no request.
std::string canaryShares(const IngressReport& report, const ServiceName& service,
                         const Desired& desired, const std::vector<Endpoint>& endpoints);

}  // namespace cctl::ops

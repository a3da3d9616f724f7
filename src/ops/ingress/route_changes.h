// Says how a deploy changes the routes of a service. Pure.
#pragma once

#include "model/config/inventory.h"
#include "ops/ingress/ingress_record.h"

namespace cctl::ops {

// One text for each route that changes.
std::vector<std::string> routeChanges(const IngressRecord& deployed, const ServiceName& service,
                                      const std::vector<HttpRoute>& after,
                                      const std::map<std::string, Template>& files);

}  // namespace cctl::ops

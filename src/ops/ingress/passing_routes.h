// Decides when a route goes from one service to another. Pure.
#pragma once

#include <set>

#include "model/config/dependency_graph.h"
#include "model/config/inventory.h"
#include "ops/ingress/ingress_record.h"

namespace cctl::ops {

// The service to which `services` give a route that its own service has there no longer, or "".
std::string successorOf(const HttpRoute& route, const ServiceMap& services);

// Notes the routes that `services` pass from or to `changed`, and cancels those of its notes that
// no longer hold. If `changed` is empty, it only cancels, for all services.
void notePassingRoutes(IngressRecord& record, const ServiceMap& services,
                       const std::string& changed);
// Gives the `ready` services the noted routes that their deployed specs have.
void passRoutes(IngressRecord& record, const std::set<std::string>& ready);

// kRefused if the service owns a route that the inventory gives to one that is not `coming`.
[[nodiscard]] Result<void> checkRoutesHaveSuccessors(const IngressRecord& record,
                                                     const Inventory& inventory,
                                                     const ServiceName& service,
                                                     const std::set<ServiceName>& coming);

}  // namespace cctl::ops

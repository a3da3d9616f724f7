// The cluster keys `ingress` and `serve.route`, and the manifest key `route`.
#pragma once

#include "model/config/inventory.h"

namespace cctl {

// The inventory's hosts and groups must have been read.
IngressSettings readIngress(const Node& node, const Inventory& inventory, Problems& problems);

// One route for each host name. The manifest's name and ports must have been read.
std::vector<HttpRoute> readRoutes(const Node& node, const Manifest& manifest, Problems& problems);

// The other keys of `serve` must have been read.
HttpRoute readServeRoute(const Node& node, const ServeSettings& serve, Problems& problems);

// Checks the routes of all services against each other, the ingress and the secrets.
void checkRoutes(const Inventory& inventory, Problems& problems, Problems& warnings);

}  // namespace cctl

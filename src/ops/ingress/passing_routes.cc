#include "ops/ingress/passing_routes.h"

#include <algorithm>

#include "ops/artifacts/release_source.h"
#include "ops/ingress/ingress_rules.h"

namespace cctl::ops {
namespace {

// The owner's spec is then read again, because it may have dropped the route meanwhile.
void endPassing(IngressRecord& record, const HttpRoute& owned) {
  record.passing.erase(owned.address());
  record.specs.erase(owned.service);
}

}  // namespace

std::string successorOf(const HttpRoute& route, const ServiceMap& services) {
  std::string successor;
  for (const auto& [name, manifest] : services) {
    if (std::ranges::count(manifest.routes, route.address(), &HttpRoute::address) == 0) continue;
    if (name.str() == route.service) return "";
    successor = name.str();
  }
  return successor;
}

void notePassingRoutes(IngressRecord& record, const ServiceMap& services,
                       const std::string& changed) {
  for (const HttpRoute& route : record.routes) {
    if (ownerOf(record, route) != &route) continue;
    std::string successor = successorOf(route, services);
    const auto noted = record.passing.find(route.address());
    const bool is_noted = noted != record.passing.end();
    const bool is_concerned = changed.empty() ? is_noted
                                              : changed == route.service || changed == successor ||
                                                    (is_noted && changed == noted->second);
    if (!is_concerned) continue;
    // An owner whose manifest has the route again keeps it until that manifest is deployed.
    if (const auto own = services.find(ServiceName(route.service));
        is_noted && own != services.end() &&
        std::ranges::count(own->second.routes, route.address(), &HttpRoute::address) > 0) {
      successor = route.service;
      record.specs.erase(route.service);
    }
    if (!successor.empty())
      record.passing[route.address()] = successor;
    else if (is_noted)
      endPassing(record, route);
  }
}

void passRoutes(IngressRecord& record, const std::set<std::string>& ready) {
  for (const auto& noted : std::map(record.passing)) {
    const auto owner = std::ranges::find(record.routes, noted.first, &HttpRoute::address);
    if (owner == record.routes.end()) {
      record.passing.erase(noted.first);
      continue;
    }
    const auto next = std::find_if(owner + 1, record.routes.end(), [&](const HttpRoute& one) {
      return one.address() == noted.first && one.service == noted.second;
    });
    if (next == record.routes.end() || !ready.contains(noted.second)) continue;
    endPassing(record, *owner);
    std::iter_swap(owner, next);
  }
}

Result<void> checkRoutesHaveSuccessors(const IngressRecord& record, const Inventory& inventory,
                                       const ServiceName& service,
                                       const std::set<ServiceName>& coming) {
  for (const HttpRoute& route : record.routes) {
    if (route.service != service.str() || ownerOf(record, route) != &route) continue;
    if (const ServiceName successor(successorOf(route, inventory.services));
        !successor.empty() && !coming.contains(successor))
      return fail(Code::kRefused,
                  "{} was not removed, because it serves {} until {} is ready; run '{}' first",
                  service, route.address(), successor, deployCommandFor(inventory, successor));
  }
  return {};
}

}  // namespace cctl::ops

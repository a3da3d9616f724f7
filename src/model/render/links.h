// Where the links of a service lead. Pure.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "model/config/inventory.h"
#include "model/core/endpoint.h"

namespace cctl {

// The address at which programs reach every link.
inline constexpr char kLinkHost[] = "127.0.0.1";

std::vector<std::string> tcpPortNames(const Manifest& manifest);

bool leadsToLocalPort(const Inventory& inventory, const ServiceLink& link);

bool followsPrimary(const Inventory& inventory, const ServiceLink& link,
                    std::span<const Endpoint> endpoints);

// The number on which the target's program listens on every host; 0 if its hosts choose one.
int wellKnownPort(const Inventory& inventory, const ServiceLink& resolved);

// Names the target's port, and the instance of a stateful target without `primary`, where the
// manifest does not. A running link then keeps its meaning when the target gains a port or an
// instance. `endpoints` are those of the target.
[[nodiscard]] Result<ServiceLink> resolveLink(ServiceLink link, const Inventory& inventory,
                                              std::span<const Endpoint> endpoints);

}  // namespace cctl

// The ports of a host that links take through `local_port`. Pure.
#pragma once

#include <cstdint>

#include "model/config/inventory.h"

namespace cctl {

// The link that takes `port` on the service's hosts, or null.
const ServiceLink* findLinkAt(const Manifest& manifest, uint16_t port);

// Whether two services share the listener on `port`: they are processes of one application, and
// their links with that port lead to the same service, port and instance.
bool shareLinkPort(const Inventory& inventory, const ServiceName& one, const ServiceName& other,
                   uint16_t port);

}  // namespace cctl

#include "model/config/chosen_ports.h"

namespace cctl {

const ServiceLink* findLinkAt(const Manifest& manifest, uint16_t port) {
  for (const ServiceLink& link : manifest.links)
    if (manifest.hostPortOf(link) == port) return &link;
  return nullptr;
}

bool shareLinkPort(const Inventory& inventory, const ServiceName& one, const ServiceName& other,
                   uint16_t port) {
  const auto link_of = [&](const ServiceName& service) {
    const Manifest* manifest = inventory.findService(service);
    return manifest != nullptr ? findLinkAt(*manifest, port) : nullptr;
  };
  const ServiceLink* a = link_of(one);
  const ServiceLink* b = link_of(other);
  return a != nullptr && b != nullptr && a->target == b->target && a->port == b->port &&
         a->instance == b->instance &&
         inventory.applicationOf(one) == inventory.applicationOf(other);
}

}  // namespace cctl

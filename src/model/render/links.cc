#include "model/render/links.h"

#include "model/core/primary.h"

namespace cctl {

std::vector<std::string> tcpPortNames(const Manifest& manifest) {
  std::vector<std::string> names;
  for (const Port& port : manifest.ports)
    if (!port.udp) names.push_back(port.name);
  return names;
}

bool leadsToLocalPort(const Inventory& inventory, const ServiceLink& link) {
  const Manifest* target = inventory.findService(link.target);
  if (target == nullptr) return false;
  const std::vector<std::string> names = tcpPortNames(*target);
  const Port* port =
      target->findPort(link.port.empty() && names.size() == 1 ? names[0] : link.port);
  return port != nullptr && port->local && !port->udp;
}

// The endpoints count too, so that an outdated checkout pins no client to a standby.
bool followsPrimary(const Inventory& inventory, const ServiceLink& link,
                    std::span<const Endpoint> endpoints) {
  const Manifest* target = inventory.findService(link.target);
  return !link.instance &&
         ((target != nullptr && target->isReplicaSet()) || !primaryProbeOf(endpoints).empty());
}

int wellKnownPort(const Inventory& inventory, const ServiceLink& resolved) {
  const Manifest* target = inventory.findService(resolved.target);
  const Port* port = target != nullptr ? target->findPort(resolved.port) : nullptr;
  if (port == nullptr) return 0;
  return target->hasPrivateNetwork() ? target->container->inside_ports.at(port->name)
                                     : port->fixed.value_or(0);
}

// An older spec is not validated against today's inventory, so its target may have changed or gone.
Result<ServiceLink> resolveLink(ServiceLink link, const Inventory& inventory,
                                std::span<const Endpoint> endpoints) {
  const Manifest* target = inventory.findService(link.target);
  if (target == nullptr && !link.port.empty()) return link;
  if (target == nullptr)
    return fail(Code::kBadInput, "connect.{}: the inventory has no service {}; add its manifest",
                link.name, link.target);
  if (link.port.empty()) {
    const std::vector<std::string> ports = tcpPortNames(*target);
    if (ports.size() != 1)
      return fail(Code::kBadInput,
                  "connect.{} names no port, and {} now has {} TCP ports; name one and apply it",
                  link.name, link.target, ports.size());
    link.port = ports[0];
  }
  if (target->stateful && !link.instance && !followsPrimary(inventory, link, endpoints))
    link.instance = endpoints.size() == 1 ? endpoints[0].instance.index : 0;
  return link;
}

}  // namespace cctl

#include "ops/ports/exposure.h"

#include <algorithm>

#include "base/url.h"
#include "model/config/defaults.h"
#include "model/core/port_scope.h"

namespace cctl::ops {
namespace {

// Whether the listener accepts connections to this address. One on "::" is assumed to accept IPv4
// too, as most do; the socket table does not say.
bool listensOn(const protocol::TcpListener& listener, const std::string& address) {
  return listener.address == address || listener.address == "::" ||
         (listener.address == "0.0.0.0" && !address.contains(':'));
}

std::string publicAddressOf(int port, const HostSockets& host) {
  for (const protocol::TcpListener& listener : host.listeners)
    for (const std::string& address : host.addresses)
      if (listener.port == port && listensOn(listener, address) && isPublicAddress(address))
        return address;
  return "";
}

}  // namespace

bool isInternal(const Inventory& inventory, const Manifest& manifest) {
  if (inventory.isIngress(manifest.service)) return false;
  return !manifest.routes.empty() ||
         std::ranges::any_of(inventory.services, [&](const auto& other) {
           return std::ranges::count(other.second.links, manifest.service, &ServiceLink::target) >
                  0;
         });
}

std::set<std::string> unguardedLinkedPorts(const Inventory& inventory, const Manifest& manifest) {
  std::set<std::string> names;
  if (manifest.container || isBuiltIn(manifest.service)) return names;
  for (const auto& [client, other] : inventory.services)
    for (const ServiceLink& link : other.links)
      for (const Port& port : manifest.ports)
        if (link.target == manifest.service && (link.port.empty() || link.port == port.name) &&
            !port.udp && !port.is_public && !port.local)
          names.insert(port.name);
  return names;
}

std::vector<std::string> describeExposedPorts(const Manifest& manifest,
                                              const std::map<std::string, int>& ports,
                                              const HostSockets& host) {
  std::vector<std::string> texts;
  for (const Port& port : manifest.ports) {
    if (port.is_public || isOnAllAddresses(manifest, port) || port.udp ||
        !ports.contains(port.name) ||
        std::ranges::count(host.guarded_ports, ports.at(port.name)) > 0)
      continue;
    const std::string address = publicAddressOf(ports.at(port.name), host);
    if (address.empty()) continue;
    const std::string accept =
        fmt::format("set `ports.{}.public: true` if a firewall covers it", port.name);
    std::string remedy =
        "listen only on {{host.address}}, with a private `advertise` address, or " + accept;
    if (manifest.hasPrivateNetwork())
      remedy = "give the host a private `advertise` address, or " + accept;
    if (port.socket) remedy = "remove `socket`, which binds all addresses, or " + accept;
    if (port.local) remedy = "listen only on 127.0.0.1, as `local` declares";
    texts.push_back(
        fmt::format("{} is used through links or routes, but listens on the public address {}; {}",
                    manifest.service,
                    Authority{address, static_cast<uint16_t>(ports.at(port.name))}.text(), remedy));
  }
  return texts;
}

bool isOnAllAddresses(const Manifest& manifest, const Port& port) {
  return manifest.container &&
         scopeOfPort(*manifest.container, port.name) == PortScope::kAllAddresses;
}

std::vector<std::string> describeMovingPorts(const Manifest& manifest, const Snapshot& snapshot) {
  std::vector<std::string> texts;
  for (const auto& [host, state] : snapshot.hosts) {
    const std::string& next = state.address;
    // Skip an instance whose bound address the host no longer has. It has no clients to lose.
    const auto moving = std::ranges::find_if(state.instances, [&](const auto& one) {
      return one.current && !one.bound_address.empty() && one.bound_address != next &&
             one.network_problem.empty();
    });
    if (next.empty() || moving == state.instances.end()) continue;
    for (const Port& port : manifest.ports) {
      if (!port.is_public || port.socket || isOnAllAddresses(manifest, port)) continue;
      texts.push_back(
          fmt::format("its public port {} on {} moves from {} to {}; to serve both addresses, {}",
                      port.name, host, moving->bound_address, next,
                      manifest.hasPrivateNetwork()
                          ? fmt::format("set `ports.{}.all_addresses: true`", port.name)
                          : "listen on 0.0.0.0"));
    }
  }
  return texts;
}

std::string adviseOnSilentPort(const std::string& published, const std::vector<std::string>& own) {
  if (published.contains(':') && std::ranges::count(own, published) > 0 &&
      !own.front().contains(':'))
    return fmt::format("listen on that address, or give the host `advertise: {}` in cluster.yaml",
                       own.front());
  if (own.empty() || published.starts_with("127.") || published == "::1" ||
      std::ranges::count(own, published) > 0)
    return "listen on that address, or declare the port with `local: true` if it has no route";
  return fmt::format(
      "none of the host's interfaces has that address, so give the host `advertise: {}` in "
      "cluster.yaml",
      own.front());
}

}  // namespace cctl::ops

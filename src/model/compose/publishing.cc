#include "model/compose/publishing.h"

namespace cctl::compose {
namespace {

PortScope scopeInCompose(const PortMapping& port, const std::string& host_address) {
  if (!port.is_published || port.host_ip.starts_with("127.") || port.host_ip == "::1")
    return PortScope::kLoopback;
  if (isEveryAddress(port.host_ip)) return PortScope::kAllAddresses;
  return port.host_ip == host_address ? PortScope::kPublishedAddress : PortScope::kLoopback;
}

// A port is still the same one after its number on the host has changed.
PortScope widestScopeAllowed(const Service& service, const PortMapping& port,
                             const Publishing& publishing) {
  PortScope scope = PortScope::kAllAddresses;
  if (!publishing.existing.contains(service.cluster_name)) return scope;
  for (const ExistingPort& old : publishing.existing.at(service.cluster_name)) {
    if (old.mapping.inside != port.inside || old.mapping.udp != port.udp) continue;
    if (old.mapping.host_port == port.host_port) return old.scope;
    scope = std::min(scope, old.scope);
  }
  return scope;
}

}  // namespace

PortScope choosePortScope(const Service& service, const PortMapping& port, const std::string& name,
                          const Publishing& publishing, Problems& notes) {
  const PortScope asked = scopeInCompose(port, publishing.host_address);
  PortScope scope = std::min(asked, widestScopeAllowed(service, port, publishing));
  // A private network is there to hide ports, and "0.0.0.0" leaves out IPv6.
  const bool is_for_visitors = port.host_port == 80 || port.host_port == 443;
  if (!is_for_visitors && (publishing.has_separate_advertise || !port.host_ip.empty()))
    scope = std::min(scope, PortScope::kPublishedAddress);

  const auto note = [&](const std::string& addresses, std::string hint) {
    notes.add(service.where,
              fmt::format("port {}{} of {} listens {}",
                          port.host_port != 0 ? port.host_port : port.inside,
                          port.udp ? "/udp" : "", service.name, addresses),
              std::move(hint));
  };
  if (scope == PortScope::kAllAddresses)
    note("on all addresses", "unlike Docker's, it obeys the host's firewall");
  else if (scope != asked)
    note(scope == PortScope::kLoopback ? "only on 127.0.0.1"
                                       : "only on the host's published address",
         fmt::format("to widen it, replace `{}: true` with `{}: true` in `ports.{}`",
                     keyOfScope(scope), keyOfScope(asked), name));
  else if (port.is_published && scope == PortScope::kLoopback && port.host_ip != "127.0.0.1")
    note("on 127.0.0.1 instead of " + port.host_ip, "remove `local` to add the host's address");
  return scope;
}

const char* keyOfScope(PortScope scope) {
  if (scope == PortScope::kLoopback) return "local";
  return scope == PortScope::kPublishedAddress ? "public" : "all_addresses";
}

bool isEveryAddress(const std::string& ip) { return ip.empty() || isOneOf(ip, "0.0.0.0 ::"); }

}  // namespace cctl::compose

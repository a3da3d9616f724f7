#include "shim/links/link_rules.h"

#include <algorithm>

#include "base/digest.h"
#include "model/render/links.h"

namespace cctl::shim {

std::map<int, protocol::Link> mergeLinks(const std::vector<protocol::Link>& links) {
  std::map<int, protocol::Link> merged;
  for (const protocol::Link& link : links) {
    protocol::Link& shared = merged.try_emplace(link.local_port, link).first->second;
    if (link.port_claim > shared.port_claim) shared = link;
    if (link.port_claim < shared.port_claim) continue;
    shared.wait = std::max(shared.wait, link.wait);
    shared.waits_once &= link.waits_once;
    shared.fails_if_stopped &= link.fails_if_stopped;
  }
  return merged;
}

bool haveSameTarget(const protocol::Link& a, const protocol::Link& b) {
  return a.target == b.target && a.port == b.port && a.instance == b.instance;
}

std::vector<Destination> readyDestinations(const protocol::Link& link, std::string_view host,
                                           const std::vector<Endpoint>& endpoints) {
  if (link.follows_primary && endpoints.size() > 1) return {};  // they have no probe
  const auto is_meant = [&](const Endpoint& one) {
    return !link.instance || *link.instance == one.instance.index;
  };
  // The target may have dropped `local` and moved, before this link's service is deployed again.
  const bool is_local =
      link.to_loopback && std::ranges::any_of(endpoints, [&](const Endpoint& one) {
        return is_meant(one) && one.host.str() == host;
      });
  std::vector<Destination> ready;
  std::vector<Destination> degraded;
  for (const Endpoint& one : endpoints) {
    const auto port = one.ports.find(link.port);
    if (!is_meant(one) || port == one.ports.end() || (is_local && one.host.str() != host)) continue;
    Destination to{one.instance, one.host, {one.address, port->second}, one.silent};
    if (is_local) to.address.source = std::exchange(to.address.ip, kLinkHost);
    if (one.state == EndpointState::kReady) ready.push_back(to);
    if (one.state == EndpointState::kUnhealthy && one.degraded) degraded.push_back(to);
  }
  return ready.empty() ? degraded : ready;
}

void sortByPreference(const protocol::Link& link, std::string_view host,
                      std::vector<Destination>& destinations) {
  std::multimap<std::string, Destination> by_hash;
  for (const Destination& one : destinations)
    by_hash.emplace(sha256Hex(fmt::format("{} {} {}", host, link.service, one.instance)), one);
  destinations.clear();
  for (auto& [hash, one] : by_hash) destinations.push_back(std::move(one));
}

bool hasEndpoint(const protocol::Link& link, const std::vector<Endpoint>& endpoints) {
  return std::ranges::any_of(endpoints, [&](const Endpoint& one) {
    return !link.instance || *link.instance == one.instance.index;
  });
}

}  // namespace cctl::shim

#include "shim/links/link_rules.h"

#include <algorithm>
#include <cmath>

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
    if (shared.zone.empty()) shared.zone = link.zone;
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
    Destination to{one.instance, one.host, {one.address, port->second}, one.silent, one.spread};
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

std::vector<protocol::ZoneShare> shareAmongZones(const protocol::Link& link,
                                                 const std::vector<Destination>& destinations,
                                                 const std::vector<Endpoint>& clients) {
  constexpr double kWholeWeight = 10'000;
  if (link.zone.empty() || destinations.empty()) return {};
  std::map<std::string, protocol::ZoneShare> zones;
  for (const Destination& one : destinations) zones[one.zone].addresses.push_back(one.address);
  std::map<std::string, double> asking;
  for (const Endpoint& one : clients)
    if (one.state == EndpointState::kReady) ++asking[one.spread];
  const bool knows_clients = !asking.empty();
  asking.try_emplace(link.zone, 1);  // this client may not be ready yet
  double all_asking = 0;
  for (const auto& [zone, count] : asking) all_asking += count;
  const auto supply = [&](const std::string& zone) {
    return zones.contains(zone) ? static_cast<double>(zones.at(zone).addresses.size()) /
                                      static_cast<double>(destinations.size())
                                : 0;
  };
  const auto spare = [&](const std::string& zone) {
    return zone == link.zone ? 0 : std::max(0.0, supply(zone) - asking[zone] / all_asking);
  };
  const double kept = knows_clients
                          ? std::min(1.0, supply(link.zone) * all_asking / asking.at(link.zone))
                          : std::ceil(supply(link.zone));
  double all_spare = 0;
  for (const auto& [zone, share] : zones) all_spare += spare(zone);
  std::vector<protocol::ZoneShare> shares;
  for (const auto& [zone, share] : zones) {
    const bool is_own = zone == link.zone;
    const double part = is_own ? kept : all_spare > 0 ? (1 - kept) * spare(zone) / all_spare : 0;
    shares.push_back({share.addresses, static_cast<int>(std::lround(part * kWholeWeight)), is_own});
  }
  return shares;
}

bool hasEndpoint(const protocol::Link& link, const std::vector<Endpoint>& endpoints) {
  return std::ranges::any_of(endpoints, [&](const Endpoint& one) {
    return !link.instance || *link.instance == one.instance.index;
  });
}

}  // namespace cctl::shim

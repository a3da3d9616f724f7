#include "shim/links/link_rules.h"

#include <algorithm>

#include "base/digest.h"
#include "model/render/links.h"

namespace cctl::shim {

Result<void> checkLink(const protocol::Link& link) {
  CCTL_CHECK(parseServiceName(link.service));
  CCTL_CHECK(parseServiceName(link.target));
  if (link.name.empty() || link.port.empty() || link.instance.value_or(0) < 0 ||
      link.wait < Millis(1) || link.wait > std::chrono::hours(24))
    return fail(Code::kBadInput, "a link of {} to {} has an invalid name, port, instance or wait",
                link.service, link.target);
  return {};
}

std::map<int, protocol::Link> mergeLinks(const std::vector<protocol::Link>& links) {
  std::map<int, protocol::Link> merged;
  for (const protocol::Link& link : links) {
    protocol::Link& shared = merged.try_emplace(link.local_port, link).first->second;
    shared.wait = std::max(shared.wait, link.wait);
    shared.waits_once &= link.waits_once;
    shared.fails_if_stopped &= link.fails_if_stopped;
  }
  return merged;
}

std::vector<Destination> readyDestinations(const protocol::Link& link, std::string_view host,
                                           const std::vector<Endpoint>& endpoints) {
  std::vector<Destination> ready;
  if (link.follows_primary && endpoints.size() > 1) return ready;  // they have no probe
  bool is_here = false;
  for (const Endpoint& one : endpoints) {
    if (link.instance && *link.instance != one.instance.index) continue;
    is_here |= one.host.str() == host;
    const auto port = one.ports.find(link.port);
    if (one.state == EndpointState::kReady && port != one.ports.end())
      ready.push_back({one.instance, one.host, {one.address, port->second}, one.silent});
  }
  // The target may have dropped `local` and moved, before this link's service is deployed again.
  if (!link.to_loopback || !is_here) return ready;
  std::erase_if(ready, [&](const Destination& one) { return one.host.str() != host; });
  for (Destination& one : ready) one.address.source = std::exchange(one.address.ip, kLinkHost);
  return ready;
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

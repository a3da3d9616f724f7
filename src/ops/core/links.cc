#include "ops/core/links.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "model/render/links.h"
#include "protocol/generation_spec.h"
#include "protocol/links.h"

namespace cctl::ops {
namespace {

using LinkList = std::vector<protocol::Link>;

constexpr char kLinksFact[] = "connect";

std::span<const Endpoint> targetEndpoints(const LinkSources& from, const ServiceName& target) {
  const auto found = from.endpoints.find(target);
  return found == from.endpoints.end() ? std::span<const Endpoint>() : found->second;
}

Result<LinkList> linksInFacts(const std::string& text) {
  const Json facts = Json::parse(text, nullptr, false);
  LinkList links;
  if (!facts.contains(kLinksFact)) return links;
  for (const Json& stored : facts.at(kLinksFact)) {
    CCTL_TRY(links.emplace_back(), protocol::decode<protocol::Link>(stored));
  }
  return links;
}

Result<LinkList> linksInManifest(const LinkSources& from) {
  LinkList links;
  for (const ServiceLink& written : from.manifest.links) {
    CCTL_TRY(const ServiceLink link,
             resolveLink(written, from.inventory, targetEndpoints(from, written.target)));
    links.push_back(
        encodeLink(from.inventory, from.manifest, link, targetEndpoints(from, link.target)));
  }
  return links;
}

LinkList withKnownPorts(LinkList links, const LinkList& known, const PortRange& pool) {
  for (protocol::Link& link : links)
    for (const protocol::Link& old : known) {
      if (!protocol::isSameLink(link, old)) continue;
      if (link.hasChosenPort())
        link.port_claim = std::max(link.port_claim, old.port_claim);
      else if (pool.contains(static_cast<uint16_t>(old.local_port)))
        link.local_port = old.local_port;
    }
  return links;
}

Result<LinkList> withReservedPorts(LinkList links, const HostConnection& host,
                                   const PortRange& pool) {
  // A sample or a dry run has no shim to ask, and gets made-up ports.
  if (host.bare || !host.shim) {
    for (size_t i = 0; i < links.size(); ++i)
      if (!links[i].hasChosenPort())
        links[i].local_port = pool.last - static_cast<int>(i % pool.size());
    return links;
  }
  CCTL_TRY(auto reserved,
           host.shim->call<protocol::ReservedLinks>(
               protocol::LinksReserveRequest{std::move(links), pool.first, pool.last},
               Deadline::in(kRequestTimeout)));
  return std::move(reserved.links);
}

Result<void> checkTargetsHavePorts(const LinkList& links, const LinkSources& from) {
  for (const protocol::Link& link : links) {
    const auto endpoints = targetEndpoints(from, ServiceName(link.target));
    const auto has_port = [&](const Endpoint& one) { return one.ports.contains(link.port); };
    if (!endpoints.empty() && std::ranges::none_of(endpoints, has_port))
      return fail(Code::kBadInput, "connect.{}: no endpoint of {} has the port {}", link.name,
                  link.target, link.port);
  }
  return {};
}

}  // namespace

protocol::Link encodeLink(const Inventory& inventory, const Manifest& manifest,
                          const ServiceLink& link, std::span<const Endpoint> target_endpoints) {
  protocol::Link encoded{manifest.service.str(), link.name, link.target.str(), link.port,
                         link.instance,          link.wait};
  encoded.to_loopback = leadsToLocalPort(inventory, link);
  encoded.follows_primary = followsPrimary(inventory, link, target_endpoints);
  encoded.fails_if_stopped = !link.waits_if_stopped;
  if (manifest.hasPrivateNetwork()) {
    encoded.inside_port = link.local_port ? *link.local_port : wellKnownPort(inventory, link);
  } else if (link.local_port) {
    encoded.local_port = *link.local_port;
    encoded.port_claim = 1;
  }
  return encoded;
}

Result<LinkList> linksFor(const HostConnection& host, const LinkSources& from) {
  if (from.manifest.links.empty()) return LinkList();
  CCTL_TRY(LinkList links, linksInFacts(from.facts));
  const bool is_stored = !links.empty();
  if (!is_stored) {
    CCTL_TRY(links, linksInManifest(from));
  }
  CCTL_CHECK(checkTargetsHavePorts(links, from));
  if (is_stored) return links;
  const PortRange& pool = from.inventory.ports;
  if (from.known != nullptr) return withKnownPorts(std::move(links), *from.known, pool);
  return withReservedPorts(std::move(links), host, pool);
}

void storeLinks(LinkList links, protocol::GenerationSpec& spec) {
  if (links.empty()) return;
  Json facts = Json::parse(spec.facts);
  for (const protocol::Link& link : links) facts[kLinksFact].push_back(protocol::encode(link));
  spec.facts = dumpJson(facts);
  spec.links = std::move(links);
}

}  // namespace cctl::ops

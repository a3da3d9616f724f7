// The links of a rendering: where each leads, and its loopback port on the host.
#pragma once

#include <map>
#include <span>
#include <string>
#include <vector>

#include "ops/core/operation.h"
#include "protocol/links.h"

namespace cctl::ops {

struct LinkSources {
  const Inventory& inventory;
  const Manifest& manifest;
  const std::map<ServiceName, std::vector<Endpoint>>& endpoints;
  const std::string& facts;  // of an earlier rendering, whose links win; may be empty
  // For a plan: take the ports from these links, and leave the others 0. Null: ask the host.
  const std::vector<protocol::Link>* known = nullptr;
};

// All of a link but its loopback port, which the host chooses.
protocol::Link encodeLink(const Inventory& inventory, const Manifest& manifest,
                          const ServiceLink& link, std::span<const Endpoint> target_endpoints);

// kBadInput if a target runs without the port that its link names.
[[nodiscard]] Result<std::vector<protocol::Link>> linksFor(const HostConnection& host,
                                                           const LinkSources& from);

// Adds the links to the spec and its facts, so that rendering it again gives the same addresses.
void storeLinks(std::vector<protocol::Link> links, protocol::GenerationSpec& spec);

}  // namespace cctl::ops

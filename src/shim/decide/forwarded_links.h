// The links of a generation, as the forwarder gets them.
#pragma once

#include <algorithm>

#include "protocol/generation_edits.h"

namespace cctl::shim {

inline std::vector<protocol::Link> forwardedLinks(const protocol::GenerationSpec& spec) {
  std::vector<protocol::Link> links = spec.links;
  if (links.empty()) return links;
  const std::vector<std::string> once = protocol::withUnsetApplied(spec).links_waiting_once;
  for (protocol::Link& link : links) link.waits_once = std::ranges::count(once, link.name) > 0;
  for (protocol::Link& link : links)
    if (const auto zone = spec.link_zones.find(link.name); zone != spec.link_zones.end())
      link.zone = zone->second;
  return links;
}

}  // namespace cctl::shim

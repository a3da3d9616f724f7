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
  return links;
}

}  // namespace cctl::shim

// Reads the keys that a generation's manifest has left to the shim. See model/config/unset_keys.h.
#pragma once

#include <algorithm>

#include "model/config/unset_keys.h"
#include "protocol/generation_spec.h"

namespace cctl::shim {

inline bool isUnset(const protocol::GenerationSpec& spec, std::string_view key) {
  return spec.unset && std::ranges::count(*spec.unset, key) > 0;
}

// As the forwarder gets them.
inline std::vector<protocol::Link> forwardedLinks(const protocol::GenerationSpec& spec) {
  std::vector<protocol::Link> links = spec.links;
  for (protocol::Link& link : links) link.waits_once = isUnset(spec, linkWaitKey(link.name));
  return links;
}

}  // namespace cctl::shim

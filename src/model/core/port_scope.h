// On which addresses of its host the port of a container listens.
#pragma once

#include <algorithm>

#include "model/core/container.h"

namespace cctl {

// Each includes those before it.
enum class PortScope { kLoopback, kPublishedAddress, kAllAddresses };

inline PortScope scopeOfPort(const ContainerSettings& settings, const std::string& name) {
  if (std::ranges::count(settings.local_ports, name) > 0) return PortScope::kLoopback;
  return std::ranges::count(settings.all_address_ports, name) > 0 ? PortScope::kAllAddresses
                                                                  : PortScope::kPublishedAddress;
}

}  // namespace cctl

// The published address of a host, where the inventory alone decides it.
#pragma once

#include <optional>
#include <string>

#include "model/config/inventory.h"

namespace cctl::ops {

// An IPv6 literal in `address` does not decide it, because a new host takes IPv4 if it has both.
inline std::optional<std::string> fixedAddressOf(const Host& host) {
  if (!host.advertise && host.address.contains(':')) return std::nullopt;
  return host.publishedAddress();
}

}  // namespace cctl::ops

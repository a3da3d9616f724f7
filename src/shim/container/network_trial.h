// What `doctor`'s trial container does in its private network.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace cctl::shim {

inline constexpr char kTrialHostname[] = "trial";
// Begins each line of the container's output that is a warning.
inline constexpr std::string_view kTrialWarning = "network warning: ";

// Fails if the resolver does not answer. A peer that cannot be reached is only a warning, because
// the host may filter outbound traffic on purpose. `peer_address` may be empty.
[[nodiscard]] Result<void> tryNetwork(const std::string& peer_address, int peer_port);

}  // namespace cctl::shim

// The address at which containers reach a service. Pure.
//
// Programs pass resolved addresses to each other, so it depends only on the link's target. It must
// not change between builds, whose containers run side by side.
#pragma once

#include <optional>
#include <string>
#include <string_view>

namespace cctl::shim {

// A hash into 10.128.0.0/9. A container that has given the address away tries the next `attempt`.
std::string linkAddress(std::string_view service, std::optional<int> instance, int attempt = 0);

}  // namespace cctl::shim

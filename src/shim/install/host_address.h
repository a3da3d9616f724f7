// Chooses the address that a host publishes if the inventory names none.
#pragma once

#include <string>

#include "base/result.h"

namespace cctl::shim {

// `reached` is the address at which SSH arrived. A new host takes IPv4 if that interface has it,
// because most programs listen on 0.0.0.0. A known host stays with its IP version.
[[nodiscard]] Result<std::string> chooseHostAddress(const std::string& root,
                                                    const std::string& reached);

// Whether the host took IPv4 in that way. Other hosts publish an IPv6 literal in `address`.
bool hasChosenIpv4(const std::string& root);

}  // namespace cctl::shim

// The kernel's way out of a container: a veth to the host, which masquerades.
#pragma once

#include <string>

#include "base/result.h"
#include "shim/container/order.h"

namespace cctl::shim {

// Connects the inner network, and returns the address that the host sees. Empty if the order allows
// pasta, and that has to do it. The veth goes with the network, after its last unsent byte.
[[nodiscard]] Result<std::string> connectByNat(const ContainerOrder& order);

// Lets the ports' gateway connect from the address of any client, and sends the program's answers
// back to it. `own` is the result of connectByNat().
[[nodiscard]] Result<void> routeClientAddresses(const std::vector<PublishedPort>& ports,
                                                const std::string& own);

}  // namespace cctl::shim

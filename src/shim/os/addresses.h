// The IP addresses of this host.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace cctl::shim {

// The addresses of the interfaces that are up, without loopback and link-local ones. The best guess
// at the host's main address comes first: IPv4, on the interface of the default route.
std::vector<std::string> localAddresses();

// A routable IPv4 address of the interface that has `address`.
std::optional<std::string> ipv4Beside(const std::string& address);

}  // namespace cctl::shim

// The private network of a container: two namespaces that a veth pair joins.
//
// The program runs in the inner one. Its links listen in the side one, so that the program can use
// the same port numbers. Its clients and probes come from there too, and never from its loopback
// address, which programs such as PostgreSQL trust.
#pragma once

#include <functional>
#include <string>

#include "base/fd.h"
#include "base/result.h"
#include "shim/container/order.h"

namespace cctl::shim {

// Mounts the two at the paths of layout.h. The caller stays in its own network.
[[nodiscard]] Result<void> createNetworks(const ContainerOrder& order);

[[nodiscard]] Result<void> enterNetwork(const std::string& path);

[[nodiscard]] Result<void> inNetwork(const std::string& path,
                                     const std::function<Result<void>()>& work);

// Calls `open` in that network. The descriptor stays there.
[[nodiscard]] Result<Fd> openInNetwork(const std::string& path,
                                       const std::function<Result<Fd>()>& open);

inline constexpr char kAnyIpv4[] = "0.0.0.0";
inline constexpr char kAnyIpv6[] = "::";  // without IPv4, whose clients keep their own addresses

// A non-blocking socket of type SOCK_STREAM or SOCK_DGRAM, in the caller's network.
// At those two addresses, each datagram comes with the address that it was sent to.
[[nodiscard]] Result<Fd> bindSocket(const std::string& ip, int port, int type);

}  // namespace cctl::shim

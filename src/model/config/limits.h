// Limits of the hosts and the registry that an inventory can exceed. They are checked here so that
// no deploy fails on one halfway. The manual lists them.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "model/config/inventory.h"

namespace cctl {

inline constexpr size_t kMaxPassedSockets = 16;
inline constexpr size_t kMaxLinks = 64;
// A spec or a generation travels in one 4 MiB message. The rest is left for the request around it.
inline constexpr size_t kMaxPayloadBytes = (4U << 20) - (4U << 10);
// The endpoints of a service travel in one message, and are one compressed value in the registry.
inline constexpr size_t kMaxEndpointBytes = 3U << 20;
inline constexpr size_t kMaxPackedEndpointBytes = 768U << 10;
// execve(2) limits each argument and each NAME=value to 128 KiB, including the final NUL.
inline constexpr size_t kMaxArgumentBytes = (128U << 10) - 1;
inline constexpr size_t kMaxConfigPathBytes = 1000;
inline constexpr size_t kMaxConfigPathDepth = 64;
// The shim appends up to 27 bytes to the name while it writes the file.
inline constexpr size_t kMaxConfigNameBytes = 228;

// Adds a problem for each limit that the service exceeds whichever version is deployed.
void checkServiceLimits(const Inventory& inventory, const Manifest& manifest, Problems& problems);

// Checks that the endpoints of all instances fit into the registry with this version. `address`
// stands in for the hosts whose IP address the inventory does not give.
std::optional<Problem> checkEndpointSize(const Inventory& inventory, const Manifest& manifest,
                                         const Version& version, const std::string& address);

}  // namespace cctl

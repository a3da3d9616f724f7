// Compares the sockets of a new instance with the ports of its manifest. Pure.
#pragma once

#include "model/config/manifest.h"
#include "model/core/endpoint.h"
#include "protocol/listeners.h"

namespace cctl::ops {

bool isOnLoopback(const std::string& address);

// By the name of each port that clients could not reach at `endpoint`: where the program listens
// instead, and what to write. A program that listens nowhere yet gets no hint.
using PortHints = std::map<std::string, std::string>;
PortHints hintsAtPorts(const Manifest& manifest, const Endpoint& endpoint,
                       const std::vector<protocol::ProgramListener>& listeners);

}  // namespace cctl::ops

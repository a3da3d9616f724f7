// Decides whether an internal service listens on a public address. Pure.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/config/inventory.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {

// False for private, shared, link-local and loopback addresses.
bool isPublicAddress(const std::string& ip);

// Whether a link or a route leads to the service.
bool isInternal(const Inventory& inventory, const Manifest& manifest);

struct HostSockets {
  std::vector<std::string> addresses;
  std::vector<protocol::TcpListener> listeners;
};

// "PROBLEM; REMEDY" for each port of an instance that is open on a public address, unless the
// manifest accepts that.
std::vector<std::string> describeExposedPorts(const Manifest& manifest,
                                              const std::map<std::string, int>& ports,
                                              const HostSockets& host);

}  // namespace cctl::ops

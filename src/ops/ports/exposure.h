// Decides whether a port listens on more addresses than it should, or on fewer. Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "model/config/inventory.h"
#include "model/core/public_address.h"
#include "ops/core/snapshot.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {

// Whether a link or a route leads to the service.
bool isInternal(const Inventory& inventory, const Manifest& manifest);

// The names of a plain program's ports that links lead to, and that are neither `public` nor
// `local`. Unlike a container's, no filter keeps strangers from them.
std::set<std::string> unguardedLinkedPorts(const Inventory& inventory, const Manifest& manifest);

struct HostSockets {
  std::vector<std::string> addresses;
  std::vector<protocol::TcpListener> listeners;
  std::vector<int> guarded_ports{};  // admit only the cluster's hosts
};

// "PROBLEM; REMEDY" for each port of an instance that is open on a public address, unless the
// manifest accepts that.
std::vector<std::string> describeExposedPorts(const Manifest& manifest,
                                              const std::map<std::string, int>& ports,
                                              const HostSockets& host);

bool isOnAllAddresses(const Manifest& manifest, const Port& port);

// "PROBLEM; REMEDY" for each `public` port that a new `advertise` takes off its address.
std::vector<std::string> describeMovingPorts(const Manifest& manifest, const Snapshot& snapshot);

// The advice for a port that does not answer at its published address. `own` are the addresses of
// the host's interfaces.
std::string adviseOnSilentPort(const std::string& published, const std::vector<std::string>& own);

}  // namespace cctl::ops

// Finds the clients that no part of the shim serves itself, and names processes.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "shim/os/connections.h"

namespace cctl::shim {

using DirectPeers = std::set<std::pair<std::string, std::string>>;  // service and address

// Pure. It skips the visitors of the ingress, whose addresses are not kept, and the shim's health
// checks: `own` has the inodes of its sockets.
DirectPeers findDirectPeers(const std::vector<TcpSocket>& sockets,
                            const std::vector<RunningInstance>& running,
                            const std::set<uint64_t>& own);
// The same for this host, now.
DirectPeers sampleDirectPeers(const std::vector<RunningInstance>& running);

// The service that the process belongs to, or else "program NAME".
std::string clientNameOf(int pid, const std::vector<RunningInstance>& running);

}  // namespace cctl::shim

// The requests of protocol/cluster_facts.h.
#pragma once

#include <string>
#include <vector>

#include "shim/control/router.h"

namespace cctl::shim {

void addClusterRequests(Router& router, const Parts& parts);

// The ports of this host that admit only the cluster's hosts.
std::vector<int> guardedPorts(const Host& host);

}  // namespace cctl::shim

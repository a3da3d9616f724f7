// A registry that was restored from a snapshot is older than the hosts: they have endpoints at
// revisions that it has not reached. This module finds that, and saves the deploys that the
// registry has lost, so that no later command goes back to an older version by itself.
#pragma once

#include <map>
#include <vector>

#include "ops/core/operation.h"

namespace cctl::ops {

// The services of which some host is ahead, each with the revisions of those hosts.
using HostsAhead = std::map<ServiceName, std::map<HostName, uint64_t>>;

// Skips the hosts that do not answer. A revision of an earlier incarnation is not ahead, because
// every new one is higher.
[[nodiscard]] Result<HostsAhead> findHostsAhead(Operation& operation,
                                                const std::vector<HostName>& hosts);

// Records what the hosts that are ahead run as the desired version and spec, and reports each.
// It writes no endpoints, so an interrupted recovery can be repeated.
[[nodiscard]] Result<void> recordLostDeploys(Operation& operation, const HostsAhead& ahead);

}  // namespace cctl::ops

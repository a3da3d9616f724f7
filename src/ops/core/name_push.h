// Pushes endpoints from the registry to the hosts.
#pragma once

#include "ops/core/operation.h"
#include "ops/plan/snapshot.h"

namespace cctl::ops {

// Both return the hosts that did not take the endpoints.

// After a change of one service. Hosts that have the list `before` get only the difference.
// Without `before`, hosts that already have the current list get only its revision.
[[nodiscard]] Result<HostErrors> pushNames(Operation& operation, const ServiceName& service,
                                           const std::vector<HostName>& hosts,
                                           const ServiceEndpoints* before = nullptr);
// Asks each host for its revisions, and sends it only those that it lacks. kRefused if a host is
// ahead of the registry.
[[nodiscard]] Result<HostErrors> pushMissingNames(Operation& operation,
                                                  const std::vector<HostName>& hosts);

// kRefused if the host has newer endpoints of the service than the registry, which was then
// restored from a backup. A host that does not answer proves nothing.
[[nodiscard]] Result<void> checkRegistryIsCurrent(Operation& operation, const Snapshot& snapshot,
                                                  const HostName& witness);

}  // namespace cctl::ops

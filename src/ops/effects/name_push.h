// Pushes endpoints from the registry to the hosts.
#pragma once

#include "ops/core/operation.h"
#include "ops/core/snapshot.h"

namespace cctl::ops {

struct EndpointChange {
  ServiceEndpoints before;
  ServiceEndpoints after;
};

// Both functions return the hosts that did not accept the endpoints.

// Pushes one service's endpoints after a change. Hosts that have the list `before` get only the
// difference. Without `change`, it reads the current list, and hosts that already have that get
// only its revision.
[[nodiscard]] Result<HostErrors> pushNames(Operation& operation, const ServiceName& service,
                                           const std::vector<HostName>& hosts,
                                           const EndpointChange* change = nullptr);
// Asks each host for its revisions, and sends it only those that it lacks. kRefused if a host is
// ahead of the registry.
[[nodiscard]] Result<HostErrors> pushMissingNames(Operation& operation,
                                                  const std::vector<HostName>& hosts);

// The same with endpoints that were just read. Returns whether any host lacked some.
[[nodiscard]] Result<bool> pushMissingNames(Operation& operation,
                                            const std::vector<HostName>& hosts,
                                            registry::Registers& snapshot, HostErrors& errors);

// kRefused if the host has newer endpoints of the service than the registry, which was then
// restored from a backup. A host that does not answer proves nothing.
[[nodiscard]] Result<void> checkRegistryIsCurrent(Operation& operation, const Snapshot& snapshot,
                                                  const HostName& witness);

}  // namespace cctl::ops

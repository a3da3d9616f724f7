// Advice and warnings for the first deploy of a service.
#pragma once

#include "ops/change/wanted.h"

namespace cctl::ops {

// Names the one command that brings up the service with its dependencies. Empty if each of those is
// deployed, or in `scope`.
[[nodiscard]] Result<std::string> adviseOnDependencies(Operation& operation,
                                                       const WantedService& wanted,
                                                       const std::set<ServiceName>& scope);

// After the rollout: about the service, and about those that it links to.
void warnOfExposedPorts(Operation& operation, const WantedService& wanted, const Intent& intent);
// After the rollout: about the ports that visitors should reach, and this machine does not.
void warnOfClosedPorts(Operation& operation, const WantedService& wanted, const Intent& intent);

// After a first rollout: the failure of an instance that no client can reach. One stands for all.
// It records that, so that later deploys fail too until the program listens at its address.
std::optional<InstanceFailure> checkFirstAddress(Operation& operation, const Planned& planned);

}  // namespace cctl::ops

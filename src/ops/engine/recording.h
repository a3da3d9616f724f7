// The repairs that only write registers: they record what is already true on the hosts.
#pragma once

#include "ops/engine/publisher.h"
#include "ops/plan/differences.h"

namespace cctl::ops {

[[nodiscard]] Result<void> recordRepairs(Operation& operation, Publisher publisher,
                                         const Snapshot& snapshot,
                                         const std::vector<StateDifference>& differences);

// Observes the service on `hosts`, and records stops and starts that were made without a quorum,
// and ready instances that are not published. The publisher must hold the service's lock.
[[nodiscard]] Result<void> recordObserved(Operation& operation, const Publisher& publisher,
                                          const ServiceName& service,
                                          const std::vector<HostName>& hosts);

}  // namespace cctl::ops

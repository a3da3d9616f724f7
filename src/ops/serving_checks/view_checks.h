// A process must not stop while a proxy's view still sends clients to it. A host with a stale view
// counts as unreachable.
#pragma once

#include <map>
#include <string>

#include "ops/core/operation.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

using StaleViews = std::map<HostName, std::string>;  // with the reason

// The hosts that have a view of the service and cannot be reached.
StaleViews unreachableViews(Operation& operation, const ServiceName& service);

// kFailed if the hosts with stale views, together with the `lost` ones, exceed `most_lost`.
// Otherwise each is a warning.
[[nodiscard]] Result<void> tolerateStaleViews(Operation& operation, size_t most_lost,
                                              std::set<HostName> lost, const StaleViews& stale);

// The same before anything is changed, for the views that would be stale during the plan, and
// for the clients that it would strand. The error is kUnreachable if only unreachable hosts cause
// it.
[[nodiscard]] Result<void> checkViewsFor(Operation& operation, const Planned& planned);

}  // namespace cctl::ops

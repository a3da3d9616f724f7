// Brings the guests of a service back to work after its data was moved, replaced or copied.
#pragma once

#include <set>

#include "ops/core/operation.h"

namespace cctl::ops {

// Starts the guests of `owner`, as `sync` would. So it also completes an interrupted change of the
// data. kPartial if a guest does not run afterwards.
[[nodiscard]] Result<void> startGuests(Operation& caller, const ServiceName& owner,
                                       const std::set<ServiceName>& except = {});

}  // namespace cctl::ops

// Ends the wait of links with `wait_if_stopped: false`.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// Call it under the service's lock, after an operator's stop. It cannot fail: the links of a host
// that misses it wait as in any other outage.
void pushStopToLinks(Operation& operation, const ServiceName& service);

}  // namespace cctl::ops

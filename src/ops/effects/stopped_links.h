// Ends the wait of links with `wait_if_stopped: false`.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// Tells the hosts that an operator has stopped the service. Call it under the service's lock. It
// cannot fail: on a host that misses it, links wait as in any other outage.
void pushStopToLinks(Operation& operation, const ServiceName& service);

}  // namespace cctl::ops

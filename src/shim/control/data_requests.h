// The requests that inspect and copy the data directory of an instance.
#pragma once

#include "shim/control/router.h"
#include "shim/os/workers.h"

namespace cctl::shim {

// `parts` and `workers` must outlive the router and its requests.
void addDataRequests(Router& router, const Parts& parts, Workers& workers);

}  // namespace cctl::shim

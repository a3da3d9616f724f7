// The requests that start and await one-off runs.
#pragma once

#include "shim/control/router.h"
#include "shim/links/links.h"
#include "shim/runs/runs.h"

namespace cctl::shim {

// All must outlive the router and its requests.
void addRunRequests(Router& router, const Parts& parts, Runs& runs, Links& links);

}  // namespace cctl::shim

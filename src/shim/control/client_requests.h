// The requests of protocol/client_traces.h.
#pragma once

#include "shim/control/router.h"

namespace cctl::shim {

// `parts` must outlive the router.
void addClientRequests(Router& router, const Parts& parts);

}  // namespace cctl::shim

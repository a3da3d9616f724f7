// The requests that reserve and report links.
#pragma once

#include "shim/control/router.h"
#include "shim/links/links.h"

namespace cctl::shim {

// Both must outlive the router.
void addLinkRequests(Router& router, Links& links, Primaries& primaries);

}  // namespace cctl::shim

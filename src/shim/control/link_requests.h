// The requests that reserve and report links.
#pragma once

#include "shim/control/router.h"
#include "shim/links/links.h"

namespace cctl::shim {

// `links` must outlive the router.
void addLinkRequests(Router& router, Links& links);

}  // namespace cctl::shim

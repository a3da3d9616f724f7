// The requests that prepare, start, stop and inspect instances.
#pragma once

#include "shim/backup/restores.h"
#include "shim/control/router.h"

namespace cctl::shim {

void addInstanceRequests(Router& router, const Parts& parts, Restores& restores);

}  // namespace cctl::shim

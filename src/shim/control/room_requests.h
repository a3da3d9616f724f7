// Serves the requests of protocol/host_room.h.
#pragma once

#include "shim/control/router.h"

namespace cctl::shim {

void addRoomRequests(Router& router, const Parts& parts);

}  // namespace cctl::shim

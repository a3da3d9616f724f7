// Serves a request while no other service uses an instance's data.
#pragma once

#include <functional>

#include "shim/control/router.h"
#include "shim/decide/guest_rules.h"

namespace cctl::shim {

// Stops the users of the data, and then calls `begin`. They may start again once the request has
// ended. The request must take no data frames.
KeptRequest withoutGuests(const Parts& parts, const protocol::InstanceRef& owner, DataAccess access,
                          const Responder& responder, std::function<KeptRequest()> begin);

}  // namespace cctl::shim

// `unbootstrap`: nobody is to be sent any more to what is about to go with its host.
#pragma once

#include <functional>
#include <set>

#include "ops/core/operation.h"

namespace cctl::ops {

// Takes what is published on these hosts out of the registry, tells every host, lets the clients
// go, and calls `take_off`, which returns the hosts that were cleared, before anybody else can
// change the services. What goes on running is published as before: on hosts that were not cleared,
// and when this is interrupted. `take_off` is not called when
// nothing is published there, and after an error: kLocked, with nothing changed, while somebody
// works at one of the services; kCancelled; kNoQuorum where the registry cannot decide.
[[nodiscard]] Result<Propagation> withdrawFrom(Operation& operation,
                                               const std::set<HostName>& hosts, Millis lock_wait,
                                               const std::function<std::set<HostName>()>& take_off);

}  // namespace cctl::ops

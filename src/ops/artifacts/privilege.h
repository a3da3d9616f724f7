// Whether a service is trusted with its host.
#pragma once

#include <set>

#include "model/config/manifest.h"

namespace cctl::ops {

// Pure. Why the service's code could control a host, such as "runs as root", or "".
// `shim_users` are the names and ids of the users that run a shim or may give it orders.
std::string privilegeOf(const Manifest& manifest, const std::set<std::string>& shim_users);

}  // namespace cctl::ops

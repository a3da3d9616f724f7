// Whether a service is trusted with its host.
#pragma once

#include <set>

#include "model/config/manifest.h"
#include "ops/fleet/host_pool.h"

namespace cctl::ops {

// Pure. Why the service's code could control a host, such as "runs as root", or "".
// `shim_users` are the names and ids of the users that run a shim or may give it orders.
std::string privilegeOf(const Manifest& manifest, const std::set<std::string>& shim_users);

// Pure. The same, but only if `wanted` may do something that `deployed` may not.
std::string privilegeGained(const Manifest& deployed, const Manifest& wanted,
                            const std::set<std::string>& shim_users);

// The names and IDs of the users who control the shims of these hosts, also under another name for
// root. "" stands for the default user on a rootless host.
std::set<std::string> shimUsersOf(const std::vector<const HostConnection*>& hosts);

}  // namespace cctl::ops

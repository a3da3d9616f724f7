// What `unbootstrap` would stop or delete on a host, for its prompt.
#pragma once

#include <string>

#include "ops/fleet/fleet.h"

namespace cctl::cli {

// Indented lines with the running instances and, for a purge, each directory that has data. It also
// works in the root of another cluster. `host.root` must be absolute.
std::string describeHostContents(ops::Fleet& fleet, ops::HostConnection& host, bool purge);

}  // namespace cctl::cli

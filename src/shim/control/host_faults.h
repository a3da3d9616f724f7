// Finds the faults of this host that mean an outage or a loss now, and that no instance's state
// shows. `doctor` reports the same with their remedies, and also those that matter only later.
#pragma once

#include "protocol/host_faults.h"
#include "shim/discovery/views.h"
#include "shim/host.h"
#include "shim/links/links.h"

namespace cctl::shim {

// It touches no disk but that of ROOT, so that a network file system cannot block it.
protocol::HostFaults findHostFaults(const Host& host, const Links& links, const Views& views);

}  // namespace cctl::shim

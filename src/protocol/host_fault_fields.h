// The encoding of HostFaults. Included by .cc files only.
#pragma once

#include "protocol/define.h"
#include "protocol/host_faults.h"

namespace cctl::protocol {

CCTL_DESCRIBE(HostFaults) {
  v.maybe("outages", m.outages), v.maybe("stale_views", m.stale_views);
  v.maybe("new_machine", m.is_new_machine), v.maybe("shortages", m.shortages);
}

}  // namespace cctl::protocol

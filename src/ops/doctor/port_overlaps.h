// The warnings of `doctor` about ports that an outgoing connection may get. Pure.
#pragma once

#include <vector>

#include "ops/doctor/trouble.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {

// One finding for the pool, and one for the fixed ports of `services`. The host has a single list
// of reserved ports, so both name the same value for it.
std::vector<Finding> findPortOverlaps(const HostName& host, const PortRange& pool,
                                      const std::vector<const Manifest*>& services,
                                      const protocol::DoctorReply& reply);

}  // namespace cctl::ops

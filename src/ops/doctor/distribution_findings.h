// The warnings of `doctor` about a distribution's usual settings. Pure.
#pragma once

#include <vector>

#include "ops/doctor/trouble.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {

// `services` are those that may run on the host.
std::vector<Finding> findDistributionTroubles(const HostName& host,
                                              const std::vector<const Manifest*>& services,
                                              const protocol::DoctorReply& reply);

}  // namespace cctl::ops

// The warnings of `doctor` about a distribution's usual settings. Pure.
#pragma once

#include <string_view>
#include <vector>

#include "ops/plan/finding.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {

// Whether ip_local_reserved_ports, such as "8080,21000-29999", has the range in one piece.
bool isReserved(std::string_view reserved, int first, int last);

// `services` are those that may run on the host.
std::vector<Finding> findDistributionTroubles(const HostName& host,
                                              const std::vector<const Manifest*>& services,
                                              const protocol::DoctorReply& reply);

}  // namespace cctl::ops

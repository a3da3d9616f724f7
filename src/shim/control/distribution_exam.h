// The facts for `doctor` about what a distribution's own programs do to the instances: its package
// updates, its collector of cores, logind, swap and fapolicyd.
#pragma once

#include <string>

#include "protocol/diagnostics.h"
#include "shim/host.h"

namespace cctl::shim {

// `reply` must have its core_pattern.
void examineDistribution(const Host& host, protocol::DoctorReply& reply);

}  // namespace cctl::shim

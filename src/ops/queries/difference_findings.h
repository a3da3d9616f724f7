// The differences between desired and observed state, as findings of `doctor`.
#pragma once

#include "ops/queries/doctor.h"

namespace cctl::ops {

// On those of `hosts` that answer. Empty if the registry cannot be read, which other findings
// report.
std::vector<Finding> findDifferenceTroubles(Operation& operation,
                                            const std::vector<HostName>& hosts);

}  // namespace cctl::ops

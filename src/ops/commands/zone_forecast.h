// Says before a change what the loss of a zone would cost after it.
#pragma once

#include "ops/change/seen.h"

namespace cctl::ops {

// Warns of each zone whose `failover` instances would then lack room. It is silent unless the
// change alters a placement or a reservation.
[[nodiscard]] Result<void> warnOfZoneLosses(Operation& operation, const Wanted& wanted,
                                            const Seen& seen);

}  // namespace cctl::ops

// Puts a part of the operator's checkout into effect: records its files, merges them into the
// bundle of the installed masters, and authorizes those on new hosts. In a master, it does nothing.
#pragma once

#include "ops/core/checkout.h"

namespace cctl::ops {

// `observer` may be that of a snapshot with clusterRegisters(). If the masters cannot take
// cluster.yaml, they still get the services' files.
[[nodiscard]] Result<void> sendCheckout(Operation& operation, Operation& observer,
                                        const Sent& sent);
void sendCheckoutOrWarn(Operation& operation, Operation& observer, const Sent& sent);

}  // namespace cctl::ops

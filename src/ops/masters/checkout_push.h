// Puts a part of the operator's checkout into effect: records its files, merges them into the
// bundle of the installed masters, and authorizes those on new hosts. In a master, it does nothing.
#pragma once

#include "ops/checkout/checkout.h"
#include "ops/checkout/job_settings.h"

namespace cctl::ops {

// `observer` may be that of a snapshot with clusterRegisters(). If the masters cannot take
// cluster.yaml, they still get the services' files.
[[nodiscard]] Result<void> sendCheckout(Operation& operation, Operation& observer,
                                        const Sent& sent);
// Returns false if it has warned.
bool sendCheckoutOrWarn(Operation& operation, Operation& observer, const Sent& sent);

// The same in a master, for the settings that a job has just deployed. A failure is a warning.
void sendJobSettings(const Operation& operation, const Inventory& deployed,
                     const AdmittedSettings& settings);

}  // namespace cctl::ops

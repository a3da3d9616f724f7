// Sends the embedded shim to a host, and runs its installer.
#pragma once

#include "ops/fleet/fleet.h"
#include "transport/bootstrap.h"

namespace cctl::ops {

// Without `force`, it does nothing if the shim is up to date.
[[nodiscard]] Result<ssh::BootstrapResult> installShim(const Inventory& inventory,
                                                       const FleetOptions& options,
                                                       HostConnection& connection, bool force,
                                                       const CancelToken* cancel);

}  // namespace cctl::ops

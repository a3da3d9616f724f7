// Has the reconciler bring dependent services to new endpoints, and says what their failure means.
#pragma once

#include "ops/engine/reconcile.h"

namespace cctl::ops {

// Repairs only the stale renderings of this service.
RepairPolicy followPolicy(const Reaction& reaction);
// Warns of what the reconciler has left with such a policy. Returns whether the service cannot be
// rendered with the new endpoints, or fails with them.
bool reportFollowing(Operation& operation, const ServiceName& service, Why why,
                     const Result<Reconciled>& done);

// Each direct dependent of `service` follows in batches, under its own lock. Its restarts change
// its own endpoints, so its dependents follow in turn. One that fails vetoes a kProposed change,
// and is otherwise a warning.
[[nodiscard]] Result<void> reconfigureDependents(Operation& operation, const ServiceName& service,
                                                 Why cause);

}  // namespace cctl::ops

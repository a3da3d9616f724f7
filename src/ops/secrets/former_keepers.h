// Removes a service's values from the hosts that keep them no longer. The registry lists such a
// host until it has confirmed that, so one that is down loses them when it returns.
#pragma once

#include <set>

#include "ops/core/host_errors.h"
#include "ops/core/operation.h"
#include "ops/state/secret_record.h"

namespace cctl::ops {

// These functions need the service's lock.

// Writes `record` with every host that is not among its `keepers` as a former one, and removes the
// values from those that were keepers until now. `stored` is the register's present value.
[[nodiscard]] Result<void> dismissOtherKeepers(Operation& operation, const ServiceName& service,
                                               const SecretRecord& stored, SecretRecord record,
                                               const std::set<HostName>& keepers,
                                               const protocol::Caller& caller);

// Removes the values from those of `hosts` that are former keepers. Returns those that have
// confirmed it. A host that fails causes a warning.
[[nodiscard]] Result<std::set<HostName>> clearFormerKeepers(Operation& operation,
                                                            const ServiceName& service,
                                                            const std::set<HostName>& hosts,
                                                            const protocol::Caller& caller);

// Removes the values from all hosts.
[[nodiscard]] Result<void> removeSecrets(Operation& operation, const ServiceName& service,
                                         const protocol::Caller& caller);

}  // namespace cctl::ops

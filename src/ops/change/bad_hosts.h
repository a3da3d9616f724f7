// Finds the hosts that fail before a rollout begins, so that it can go on without them.
// plan/unfit_hosts.h says when it may.
#pragma once

#include "ops/change/seen.h"

namespace cctl::ops {

// After a push has ended in `error`: pushes to each host alone, and returns those that fail. If the
// rollout may not go on without them, it fails with `error`, and with the option that would allow
// it.
[[nodiscard]] Result<HostErrors> findUnfitHosts(Operation& operation, const WantedService& wanted,
                                                const SeenPlacement& placement, Error error);

// After `check` has failed for these instances: a recovery leaves their hosts out, unless the
// program is to blame. False if the rollout must end.
bool leaveOutFailedChecks(const std::vector<InstanceFailure>& failures, Planned& planned);

}  // namespace cctl::ops

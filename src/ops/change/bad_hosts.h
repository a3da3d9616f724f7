// Finds the hosts that fail before a rollout begins, so that it can go on without them.
// plan/failure_policy.h says when it may.
#pragma once

#include "ops/change/seen.h"

namespace cctl::ops {

// After the push of `wanted` has ended in `error`: pushes to each host alone, and adds those that
// fail to `wanted.unfit`. Returns whether there are any. If the rollout may not go on without them,
// it fails with `error`, and with the option that would allow it. `seen` has its whole group.
[[nodiscard]] Result<bool> skipUnfitHosts(Operation& operation, WantedService& wanted,
                                          const Seen& seen, const Error& error);

// After `check` has failed for these instances: a recovery leaves their hosts out, unless the
// program is to blame. False if the rollout must end.
bool leaveOutFailedChecks(const std::vector<InstanceFailure>& failures, Planned& planned);

}  // namespace cctl::ops

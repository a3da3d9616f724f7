// How a service that already runs gets its account's home and the default sandbox.
//
// Both need new processes, and are no reason for any. So a deploy that keeps a process stores its
// spec without those defaults. A failover, `scale` and a rollback render from that spec, and thus
// start what ran before.
#pragma once

#include "ops/plan/intent.h"

namespace cctl::ops {

// Takes the defaults out of the setting, unless the deploy replaces the processes anyway.
[[nodiscard]] Result<void> postponeSandbox(Operation& operation, const Desired& desired,
                                           Intent& intent);

// kRefused if the default sandbox would part an instance from files that it has in the host's
// temporary directories. Other programs may use those. Also kRefused if the host of an instance
// that is to be replaced lacks the source of a mount.
[[nodiscard]] Result<void> checkNewSandbox(Operation& operation, const Planned& planned);

}  // namespace cctl::ops

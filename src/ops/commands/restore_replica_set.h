// `data restore` for a replica set: it loads a dump into the running primary, and stops nothing.
#pragma once

#include "ops/commands/restore_request.h"

namespace cctl::ops {

// `deployed` must have `primary` and `backup`. An error means that nothing was changed.
[[nodiscard]] Result<RestoreOutcome> restoreReplicaSet(Operation& operation,
                                                       const RestoreDataRequest& request,
                                                       const RunSetting& deployed);

}  // namespace cctl::ops

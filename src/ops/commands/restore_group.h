// `data restore` for a group: it loads a dump into the running primary, and stops nothing.
#pragma once

#include "ops/commands/restore_request.h"

namespace cctl::ops {

// `deployed` must have `primary` and `backup`. An error means that nothing was changed.
[[nodiscard]] Result<RestoreOutcome> restoreGroup(Operation& operation,
                                                  const RestoreDataRequest& request,
                                                  const RunSetting& deployed);

}  // namespace cctl::ops

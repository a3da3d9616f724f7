// Finds the repository and the snapshot for `data restore`.
#pragma once

#include "ops/commands/restore_request.h"
#include "ops/core/render.h"
#include "protocol/backups.h"

namespace cctl::ops {

struct FoundSource {
  RestoreSource source;
  protocol::PrepareRestoreRequest preparation;
};
// It only reads. `setting` must have its context.
[[nodiscard]] Result<FoundSource> findRestoreSource(Operation& operation, const RunSetting& setting,
                                                    const Placed& target,
                                                    const RestoreDataRequest& request);

}  // namespace cctl::ops

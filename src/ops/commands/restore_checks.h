// What a restore would lose or undo, beyond the instance's present data.
#pragma once

#include "model/core/repository.h"
#include "ops/commands/restore_request.h"

namespace cctl::ops {

// kRefused if the instance's host was lost between a move and the next backup.
[[nodiscard]] Result<void> checkNoNewerCopy(Operation& operation, const InstanceId& id,
                                            const BackupSnapshot& snapshot);

// A migration is usually the hook of a database's client, and runs only once for each version.
// This makes those that the snapshot may lack due again, and advises on the running version.
void noteUndoneMigrations(Operation& operation, const RestoreDataRequest& request,
                          WallTime saved_at);

// kRefused if a master leads, and has not found the instance's host to be down.
[[nodiscard]] Result<void> checkLeaderAgrees(Operation& operation, const Placed& lost);

}  // namespace cctl::ops

// Asks shims for snapshots, backups and restores. Only hosts run restic.
#pragma once

#include "ops/core/operation.h"
#include "ops/plan/intent.h"
#include "protocol/backups.h"

namespace cctl::ops {

// Lists the snapshots in an instance's repository. `setting` must have its context, and its
// manifest a `backup`.
[[nodiscard]] Result<protocol::SnapshotList> listSnapshots(Operation& operation,
                                                           const RunSetting& setting,
                                                           const Placed& where,
                                                           const std::string& id = {});

[[nodiscard]] Result<protocol::SnapshotList> listSnapshots(
    Operation& operation, const Placed& where, const protocol::SnapshotsRequest& request);

// These report their progress and their warnings, and add the cluster's origin to the request.
[[nodiscard]] Result<protocol::ProofReply> proveOnHost(Operation& operation, const Placed& where,
                                                       const protocol::ProofRequest& request);
// Has the host prepare a restore.
[[nodiscard]] Result<void> prepareRestoreOnHost(Operation& operation, const Placed& where,
                                                const protocol::PrepareRestoreRequest& request);
[[nodiscard]] Result<protocol::BackupReply> backUpOnHost(Operation& operation, const Placed& where,
                                                         protocol::BackupRequest request);
[[nodiscard]] Result<protocol::RestoreReply> restoreOnHost(Operation& operation,
                                                           const Placed& where,
                                                           protocol::RestoreRequest request);
// Has the host load a dump. The caller must have set the request's origin.
[[nodiscard]] Result<protocol::LoadReply> loadOnHost(Operation& operation, const Placed& where,
                                                     const protocol::LoadRequest& request);

std::string downAfterBackup(const InstanceId& id);  // for BackupReply::stays_down

// The new instances of a deploy that have no data, although their repositories have some.
// kRefused if a repository cannot be read.
[[nodiscard]] Result<Placement> findAwaitingRestore(Operation& operation, const Planned& planned);

// Makes the first backups right after a rollout, so that wrong settings show at once. Returns the
// failures that the operator must repair.
std::vector<InstanceFailure> makeFirstBackups(Operation& operation, const Planned& planned,
                                              const PlanOutcome& outcome);

}  // namespace cctl::ops

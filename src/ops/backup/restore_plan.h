// What a backup covers, and how a snapshot comes back. Pure.
//
// A *snapshot* here is one backup of one stateful instance in a restic repository. It has the files
// of the data directory, or the output of the manifest's `dump`.
//
// 1. Only hosts run restic, and the shim starts the scheduled backups itself. A command only asks
//    for one, or for a restore (backups.h).
// 2. Each snapshot is tagged with the cluster's random ID, because two clusters may have the same
//    name (backup_origin.h).
// 3. A restore is a move whose data comes from a snapshot. commands/backup.h carries it out.
// 4. A migration does not queue behind a dump (dump_wait.h).
//
// docs/internals/backups.md has the tags and the steps on a host.
#pragma once

#include "model/config/inventory.h"
#include "model/plan/plan.h"
#include "protocol/backups.h"

namespace cctl::ops {

// The newest snapshot of the cluster with this `origin`, or the one whose ID begins with `id`.
// `list` is the answer for that `id`. A cluster without snapshots takes another's, if there is only
// one.
[[nodiscard]] Result<BackupSnapshot> chooseSnapshot(const std::string& name, BackupSnapshots list,
                                                    const std::string& origin,
                                                    const std::string& id);
[[nodiscard]] Result<void> checkSnapshotFits(const InstanceId& instance, const Manifest& manifest,
                                             const BackupSnapshot& snapshot);

// The volumes that a restore of this snapshot leaves as they are.
std::vector<std::string> volumesKeptBy(const BackupSnapshot& snapshot, const Manifest& manifest);
// Whether it keeps such a volume, or the files beside a SQLite database.
bool restoreKeepsFiles(const BackupSnapshot& snapshot, const Manifest& manifest);
// The volumes and writable mounts that no backup has.
std::vector<std::string> storageWithoutBackup(const Manifest& manifest);

// For the generation that loads a dump. It is never restarted. Its ports are new ones, except where
// the program or `load` may rely on a fixed number.
Manifest manifestForLoad(const Inventory& inventory, Manifest manifest);
// A `load` that is not given its instance's port connects to a default one. Another service of the
// host may have that.
bool mayLoadIntoNeighbour(const Manifest& manifest);

}  // namespace cctl::ops

// When a backup is due, whether it may be made, and which snapshots are kept. Pure.
#pragma once

#include "base/result.h"
#include "protocol/backups.h"

namespace cctl::shim {

// After an interruption, as by a restart.
constexpr Millis kBackupResumesAfter{60'000};
constexpr Millis kBackupRetriesAfter{900'000};

// A time in the past means now. Instances that a backup stops take turns, by their index.
WallTime nextBackup(const protocol::BackupSpec& spec, int index,
                    const protocol::BackupRecord& record);
// Two scheduled times after the last success.
WallTime backupOverdueAt(const protocol::BackupSpec& spec, int index,
                         const protocol::BackupRecord& record);

// Several clusters of one name may share a repository. Each heeds and removes only its own
// snapshots.
bool isOfOrigin(const BackupSnapshot& snapshot, const std::string& origin,
                const std::string& former_origin);
BackupSnapshots ownSnapshots(BackupSnapshots all, const protocol::BackupRecord& record);
// Gives `record` the origin that a command has named, if any. The snapshots of `before`, which may
// be the same record, stay its own.
void inheritOrigin(protocol::BackupRecord& record, const protocol::BackupRecord& before,
                   const std::string& origin);

struct BackupQuestion {
  const protocol::BackupRecord& record;
  const protocol::BackupRequest& request;
  bool is_scheduled = false;
  bool repository_exists = false;
  bool repository_was_used = false;  // by this data
  const BackupSnapshots& snapshots;
  bool is_empty = false;
  std::vector<std::string> empty_volumes{};
  bool is_of_replica_set = false;  // other members have made some of its backups
};
// The epoch of the new snapshot. kRefused if that could pass for better data than it has.
[[nodiscard]] Result<int> epochForBackup(const BackupQuestion& question);
// The highest serial of this epoch; 0 without one.
int lastSerial(const BackupSnapshots& snapshots, int epoch);

protocol::BackupLineage lineageOf(const protocol::BackupRecord& record);
// A refused backup is then tried again.
void adoptLineage(protocol::BackupRecord& record, const protocol::BackupLineage& lineage);

// Those of `empty` that had files at the last backup, and are expected to keep some.
std::vector<std::string> emptiedVolumes(const protocol::BackupRecord& record,
                                        std::vector<std::string> empty);

// The data was replaced. An attempt follows at once, so that its refusal is seen.
void dropEpoch(protocol::BackupRecord& record);

// Days count within each epoch, and only if they have a snapshot. So neither a restore nor a long
// gap deletes anything.
BackupSnapshots expiredSnapshots(const BackupSnapshots& snapshots, int keep_days);

protocol::SnapshotList restorableSnapshots(BackupSnapshots snapshots, const std::string& id);

}  // namespace cctl::shim

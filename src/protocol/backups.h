// The requests of a shim with kBackupFeature (docs/internals/backups.md).
#pragma once

#include "protocol/backup_state.h"
#include "protocol/declare.h"

namespace cctl::protocol {

// Items are BackupProgress. It waits for a backup in progress, and then makes its own, which goes
// on if the client leaves. Only this request creates a repository.
struct BackupRequest {
  InstanceRef instance;
  Caller caller;
  bool force = false;       // data that would be refused begins a new epoch
  bool if_untried = false;  // does nothing if a backup has succeeded with the same settings
};
struct BackupReply {
  std::optional<BackupSuccess> made{};
  bool created = false;       // the repository
  std::string warning{};      // stays a problem until the next backup
  bool on_same_disk = false;  // the repository is on the file system of the data
  bool stays_down = false;    // the instance did not become ready after its stop
};
struct BackupProgress {
  std::string stage{};
  uint64_t bytes = 0;
};

// The host needs only restic, and stores none of the request.
struct SnapshotsRequest {
  Repository repository;
  std::string id{};  // if set, only the snapshots whose IDs begin with it
};
struct SnapshotList {
  static constexpr size_t kMost = 1'000;
  BackupSnapshots snapshots{};  // the newest complete ones
  int epoch = 0;                // the highest in the repository
};

// Sets the data of a stopped instance aside, and replaces it. Items are BackupProgress. The
// instance is stopped again afterwards. If the restore fails, or its client leaves, or the
// shim ends, the previous data returns.
struct RestoreRequest {
  InstanceRef instance;
  int generation = 0;  // prepared with BackupSpec::only_restores
  BackupSnapshot snapshot{};
  int epoch = 0;
  Caller caller{};
};
struct RestoreReply {
  std::vector<std::string> set_aside{};  // the new paths of the previous data
  bool killed = false;                   // the program outlasted its grace period after the load
};
// Undoes the restore that was made under the caller's token, if there is one.
struct RevertRestoreRequest {
  InstanceRef instance;
  Caller caller;
};  // → Empty

CCTL_DECLARE_REQUEST(BackupRequest);
CCTL_DECLARE_REQUEST(SnapshotsRequest);
CCTL_DECLARE_REQUEST(RestoreRequest);
CCTL_DECLARE_REQUEST(RevertRestoreRequest);
CCTL_DECLARE_REPLY(BackupReply);
CCTL_DECLARE_REPLY(BackupProgress);
CCTL_DECLARE_REPLY(SnapshotList);
CCTL_DECLARE_REPLY(RestoreReply);

}  // namespace cctl::protocol

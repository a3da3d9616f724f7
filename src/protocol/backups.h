// The requests about backups (docs/internals/backups.md).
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
  std::string origin{};     // of this and all later snapshots; empty: as before
  bool rereads = false;     // also files that have not changed
};
struct BackupReply {
  std::optional<BackupSuccess> made{};
  bool created = false;                // the repository
  std::string warning{};               // stays a problem until the next backup
  bool on_same_disk = false;           // the repository is on the file system of the data
  bool stays_down = false;             // the instance did not become ready after its stop
  std::vector<std::string> notes{};    // warnings that are no problem
  std::vector<std::string> unsaved{};  // a few of the entries for which a dump stands
  std::string gap{};                   // what the snapshot lacks; a problem of its own
  bool is_unclean = false;             // `pre_stop` has failed
};
struct BackupProgress {
  std::string stage{};
  uint64_t bytes = 0;
};

// Items are BackupProgress. It goes on if the client leaves.
struct ProofRequest {
  InstanceRef instance;
  Caller caller;
  // The two halves of a repair, with a backup between them. The first verifies nothing.
  bool reindexes = false;
  bool discards = false;
};
struct ProofReply {
  std::string snapshot{};
  std::vector<std::string> notes{};
  bool is_empty = false;  // so it proves nothing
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

// Items are BackupProgress. kRefused unless the host has room for the
// snapshot. The instance keeps running, or need not exist.
struct PrepareRestoreRequest {
  InstanceRef instance;
  Repository repository{};
  BackupSnapshot snapshot{};  // without an ID, it only removes the files that were fetched
  std::string volume{};       // as in BackupSpec
  std::map<std::string, std::string> secrets{};
  bool fetches = false;  // files, which then wait for a RestoreRequest; it checks nothing else
};
struct PrepareRestoreReply {
  std::vector<std::string> notes{};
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
  std::string origin{};
  std::optional<Repository> source{};  // nullopt: the generation's
};
struct RestoreReply {
  std::vector<std::string> set_aside{};  // the new paths of the previous data
  bool killed = false;                   // the program outlasted its grace period after the load
  std::vector<std::string> notes{};
};
// Undoes the restore that was made under the caller's token, if there is one.
struct RevertRestoreRequest {
  InstanceRef instance;
  Caller caller;
};  // → Empty

// Loads a dump into a running primary, and goes on if the client leaves.
// Items are BackupProgress. Any error means that no load has begun.
struct LoadRequest {
  InstanceRef instance;
  Caller caller;
  BackupSnapshot snapshot{};
  // It is for the present data, and the next one for the loaded data. 0: not to be backed up.
  int epoch = 0;
  bool saves_first = true;
  std::string origin{};
  std::optional<Repository> source{};  // nullopt: its own
};
struct LoadReply {
  std::string saved{};    // the snapshot of the previous data
  std::string failure{};  // empty: it was loaded
  bool is_undone = false;
  bool is_untouched = false;  // the failed `load` has said so
};
// The member has the same data as one with this lineage.
struct LineageRequest {
  InstanceRef instance;
  BackupLineage lineage{};
  int replaces = 0;  // the request has no effect on another epoch
};  // → Empty

CCTL_DECLARE_REQUEST(LoadRequest);
CCTL_DECLARE_REQUEST(LineageRequest);
CCTL_DECLARE_REPLY(LoadReply);
CCTL_DECLARE_REQUEST(BackupRequest);
CCTL_DECLARE_REQUEST(SnapshotsRequest);
CCTL_DECLARE_REQUEST(RestoreRequest);
CCTL_DECLARE_REQUEST(RevertRestoreRequest);
CCTL_DECLARE_REQUEST(ProofRequest);
CCTL_DECLARE_REQUEST(PrepareRestoreRequest);
CCTL_DECLARE_REPLY(ProofReply);
CCTL_DECLARE_REPLY(PrepareRestoreReply);
CCTL_DECLARE_REPLY(BackupReply);
CCTL_DECLARE_REPLY(BackupProgress);
CCTL_DECLARE_REPLY(SnapshotList);
CCTL_DECLARE_REPLY(RestoreReply);

}  // namespace cctl::protocol

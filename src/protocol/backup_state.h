// The settings and the state of an instance's backups (docs/internals/backups.md).
#pragma once

#include <optional>

#include "model/core/repository.h"

namespace cctl::protocol {

// The part of a generation's spec that only the shim uses.
struct BackupSpec {
  Repository repository{};
  std::string cron{};
  std::string time_zone{};
  Millis timeout{0};
  int keep_days = 0;                // 0: forever
  std::vector<std::string> dump{};  // empty: the files are saved
  std::vector<std::string> load{};
  std::string volume{};  // that a dump covers; empty: the data directory
  Millis max_stop{0};    // 0: the instance keeps running
  std::string digest{};  // of the settings on which it depends whether a backup works
  // The generation serves only one restore. It never becomes current, and never shows as ready.
  bool only_restores = false;
  bool skips_checks = false;
  std::string check_cron{};         // empty: every seven days
  std::string verify_cron{};        // empty: only on demand
  bool is_built_in = false;         // `dump` and `load` are those of `backup.database`
  std::vector<std::string> omit{};  // paths below the data directory that a snapshot may lack
  int min_serving = 0;              // other instances that must serve during a scheduled stop
  bool operator==(const BackupSpec&) const = default;
};

struct BackupSuccess {
  std::string snapshot{};
  WallTime at{};
  Millis took{0};
  uint64_t bytes = 0;  // before compression and deduplication
  bool operator==(const BackupSuccess&) const = default;
};

// The state of the checks of a repository, or of the trial restores from it.
struct BackupProof {
  std::optional<WallTime> at{};  // of the last success
  std::string snapshot{};        // that it has restored
  int successes = 0;
  WallTime attempted{};
  std::optional<WallTime> retry_at{};
  std::string failure{};  // of the last attempt
  WallTime failing_since{};
  bool damaged = false;          // the failure lies in the repository's content
  std::string empty_snapshot{};  // the last attempt has restored this one, which had no data
  std::string gap{};             // what the snapshot of the last success has not brought back
  bool operator==(const BackupProof&) const = default;
};

// Belongs to an instance's data, and moves with it.
struct BackupRecord {
  // Each restore begins a new epoch, and `serial` counts the backups within it. A copy of the data
  // that is behind its repository in either is outdated.
  int epoch = 0;  // 0: no snapshot is known to be of this data
  int serial = 0;
  std::string volume{};      // as in BackupSpec
  std::string repository{};  // the SHA-256 of the URL
  bool was_empty = false;    // the data had no file at the last backup
  // Volumes, or "" for the data directory: those that had files at the last backup, and those that
  // an operator has had saved after they were emptied.
  std::vector<std::string> filled{};
  std::vector<std::string> may_be_empty{};

  WallTime since{};      // when backups were turned on
  WallTime attempted{};  // when the last one ended
  std::optional<WallTime> retry_at{};
  std::optional<BackupSuccess> last{};
  std::string proven{};   // the BackupSpec::digest of `last`
  std::string failure{};  // of the last attempt
  WallTime failing_since{};

  std::string origin{}, former_origin{};  // as in BackupSnapshot
  BackupProof check{}, verify{};
  std::string gap{};  // what `last` lacks
  bool operator==(const BackupRecord&) const = default;
};

// The part of a BackupRecord that the members of a replica set have in common.
struct BackupLineage {
  int epoch = 0;
  std::string repository{};
  std::string origin{}, former_origin{};
  bool operator==(const BackupLineage&) const = default;
};

struct BackupStatus {
  std::optional<BackupSuccess> last{};
  std::string failure{};
  WallTime failing_since{};
  WallTime overdue_at{};
  bool running = false;
  bool paused = false;    // the instance is briefly stopped for it, and still counts as ready
  bool unproven = false;  // none has succeeded with these settings
  std::string origin{};
  BackupProof check{}, verify{};
  BackupLineage lineage{};                // only of a member
  std::string gap{};                      // what `last` lacks
  std::optional<WallTime> waits_since{};  // for its turn to stop the instance
  int min_serving = 0;                    // as in BackupSpec, while it runs
  bool operator==(const BackupStatus&) const = default;

  // Only a verification can tell that of a dump.
  bool isLastEmpty() const {
    return last && (last->bytes == 0 || last->snapshot == verify.empty_snapshot);
  }
};

}  // namespace cctl::protocol

// The tags of snapshots, and what restic prints. Pure.
#pragma once

#include "base/result.h"
#include "model/core/repository.h"

namespace cctl::shim {

constexpr char kCompleteTag[] = "complete";

// For `--tag`.
std::string tagsOfSnapshot(const BackupSnapshot& snapshot);
// The output of `snapshots --json`. It skips those that no shim has made.
[[nodiscard]] Result<BackupSnapshots> parseSnapshots(std::string_view output);

struct SavedSnapshot {
  std::string id;
  uint64_t bytes = 0;
};
// The output of `backup --json`.
[[nodiscard]] Result<SavedSnapshot> parseBackupSummary(std::string_view output);
// The paths that its standard error names as not saved.
std::vector<std::string> parseSkippedPaths(std::string_view errors);

// restic 0.14 has one exit status for all errors, so these go by its words.
bool saysRepositoryIsMissing(std::string_view message);
bool saysRepositoryIsLocked(std::string_view message);

}  // namespace cctl::shim

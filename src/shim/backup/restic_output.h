// The tags of snapshots, and what restic prints. Pure.
#pragma once

#include "base/result.h"
#include "model/core/repository.h"

namespace cctl::shim {

constexpr char kCompleteTag[] = "complete";
constexpr char kSealTag[] = "completes";  // =ID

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

// The output of `stats --json`.
[[nodiscard]] Result<uint64_t> parseTotalSize(std::string_view output);

// Its standard error without JSON, stack traces and repeated attempts.
std::string readableResticErrors(std::string_view errors);
// How often the request that restic is about to repeat has failed.
int countFailedAttempts(std::string_view errors);
// The arguments of `repair packs`, if `check` has advised that.
std::vector<std::string> parseDamagedPacks(std::string_view errors);

// restic 0.14 has one exit status for all errors, so these go by its words.
bool saysRepositoryIsMissing(std::string_view message);
bool saysPackIsDamaged(std::string_view message);
bool saysListIsPartial(std::string_view message);
bool saysDataIsLost(std::string_view message);  // as opposed to unreachable
bool saysRepositoryIsLocked(std::string_view message);

}  // namespace cctl::shim

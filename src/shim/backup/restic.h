// Runs the host's restic. Every call blocks, and no error shows a secret.
#pragma once

#include "shim/backup/process.h"
#include "shim/backup/restic_output.h"

namespace cctl::shim {

// `dump` or `load`.
struct InsideCommand {
  Launcher launcher;
  Launch launch;
  std::vector<std::string> secrets;
};

class Restic {
 public:
  // For what should be quick. restic 0.18 itself retries for a quarter of an hour.
  static constexpr Millis kAnswerTimeout{60'000};

  Restic(const std::string& root, Repository repository, Deadline deadline,
         ByteCounter counter = makeByteCounter());

  // kNotFound if there is no repository.
  [[nodiscard]] Result<BackupSnapshots> list() const;
  [[nodiscard]] Result<void> create() const;
  // The snapshot has the directory `data` of `instance_dir`, with its own owner and mode.
  [[nodiscard]] Result<SavedSnapshot> saveFiles(const std::string& instance_dir,
                                                const BackupSnapshot& snapshot) const;
  // Saves nothing unless the command writes something and exits with 0.
  [[nodiscard]] Result<SavedSnapshot> saveDump(const InsideCommand& dump,
                                               const BackupSnapshot& snapshot) const;
  // These two exit with 0 also if the storage refuses them.
  [[nodiscard]] Result<void> markComplete(const std::string& id) const;
  [[nodiscard]] Result<void> forget(const BackupSnapshots& snapshots) const;

  // Creates `target`/data, or only that volume in it.
  [[nodiscard]] Result<void> restoreFiles(const std::string& id, const std::string& volume,
                                          const std::string& target) const;
  [[nodiscard]] Result<void> loadDump(const std::string& id, const InsideCommand& load) const;

 private:
  using Words = std::vector<std::string>;

  Result<std::unique_ptr<BlockingProcess>> start(const Words& arguments, const Streams& streams,
                                                 const std::string& cwd = "/") const;
  // These return restic's output. `counted` is the line of /proc/PID/io that shows the progress.
  Result<std::string> run(const Words& arguments, const char* counted = nullptr) const;
  Result<std::string> pipeDump(const InsideCommand& dump, const Words& arguments) const;
  Result<std::string> pastStaleLocks(const std::function<Result<std::string>()>& attempt) const;

  Repository repository_;
  Deadline deadline_;
  ByteCounter counter_;
};

}  // namespace cctl::shim

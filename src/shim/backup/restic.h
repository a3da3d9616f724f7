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
  std::string data_dir;      // which `load` fills
  bool may_decline = false;  // exit status 75 is kRolledBack: `load` has changed nothing
  bool is_built_in = false;  // `load` is known to pass its input to the server
};

// Passes the output of `writer`, which arrives at `pipe`, to `load`. Returns the warnings of a
// built-in `load`.
[[nodiscard]] Result<std::vector<std::string>> feedLoad(BlockingProcess& writer, const Fd& pipe,
                                                        const InsideCommand& load,
                                                        Deadline deadline,
                                                        const ByteCounter& counter);

class Restic {
 public:
  // For what should be quick. restic 0.18 itself retries for a quarter of an hour.
  static constexpr Millis kAnswerTimeout{60'000};

  Restic(const std::string& root, Repository repository, Deadline deadline,
         ByteCounter counter = makeSharedNumber());

  // From now on, a call ends with kRefused before it fills the disk of `dir`.
  void keepRoomIn(std::string dir) { guarded_dir_ = std::move(dir); }

  // kNotFound if there is no repository. An unreadable snapshot is an error, unless one whose ID
  // begins with `wanted` is listed.
  [[nodiscard]] Result<BackupSnapshots> list(const std::string& wanted = {}) const;
  // A secret of the repository that outlasts a change of its password.
  [[nodiscard]] Result<std::string> markKey() const;
  // With the holes of sparse files.
  [[nodiscard]] Result<uint64_t> sizeOf(const std::string& id) const;
  bool restoresHoles() const;
  [[nodiscard]] Result<void> create() const;
  // The snapshot has the directory `data` of `instance_dir`, with its own owner and mode. It lacks
  // the `excluded` files and the contents of such directories, given like "/db/app.db-wal".
  [[nodiscard]] Result<SavedSnapshot> saveFiles(const std::string& instance_dir,
                                                const BackupSnapshot& snapshot, bool rereads,
                                                const std::vector<std::string>& excluded) const;
  // Saves nothing unless the command writes something and exits with 0.
  [[nodiscard]] Result<SavedSnapshot> saveDump(const InsideCommand& dump,
                                               const BackupSnapshot& snapshot) const;
  // These two exit with 0 also if the storage refuses them. kConflict while anybody else uses the
  // repository.
  [[nodiscard]] Result<void> markComplete(const std::string& id) const;
  [[nodiscard]] Result<void> forget(const BackupSnapshots& snapshots) const;
  // Has the effect of markComplete(), and needs no exclusive lock.
  [[nodiscard]] Result<void> seal(const BackupSnapshot& snapshot) const;

  // Reads another part of the data in each round.
  [[nodiscard]] Result<void> check(int round) const;
  // Removes lost and damaged data from the index, so that the next backup saves it again.
  [[nodiscard]] Result<void> reindex() const;
  // Whether the index has all of its data.
  [[nodiscard]] Result<bool> isWhole(const std::string& id) const;

  // Creates `target`/data, or only that volume in it.
  [[nodiscard]] Result<void> restoreFiles(const std::string& id, const std::string& volume,
                                          const std::string& target) const;
  [[nodiscard]] Result<void> writeDump(const std::string& id, const Fd& file) const;
  [[nodiscard]] Result<std::vector<std::string>> loadDump(const std::string& id,
                                                          const InsideCommand& load) const;

 private:
  using Words = std::vector<std::string>;

  Result<std::unique_ptr<BlockingProcess>> start(const Words& arguments, const Streams& streams,
                                                 const std::string& cwd = "/") const;
  // These return restic's output. `counted` is the line of /proc/PID/io that shows the progress.
  Result<std::string> run(const Words& arguments, const char* counted = nullptr) const;
  Result<std::string> pipeDump(const InsideCommand& dump, const Words& arguments) const;
  Result<std::string> pastStaleLocks(const std::function<Result<std::string>()>& attempt,
                                     Millis patience = Millis(0)) const;

  Repository repository_;
  Deadline deadline_;
  ByteCounter counter_;
  std::string guarded_dir_;
};

}  // namespace cctl::shim

// The part of a restore for which the instance keeps running.
#pragma once

#include "protocol/backups.h"
#include "shim/backup/restic.h"
#include "shim/backup/scratch_dir.h"
#include "shim/os/workers.h"

namespace cctl::shim {

// The room that its files, or its dump as a file, take on this host. Blocks.
[[nodiscard]] Result<uint64_t> restoredSizeOf(const Restic& restic, const BackupSnapshot& snapshot);

class RestorePreparations {
 public:
  // `host` must outlive it.
  explicit RestorePreparations(Host& host) : host_(host) {}

  // `done` gets an encoded reply. Destroying the worker ends the preparation.
  std::unique_ptr<Worker> begin(const protocol::PrepareRestoreRequest& request,
                                const ByteCounter& counter, const Worker::Done& done);
  // Null unless files of this snapshot wait.
  std::shared_ptr<ScratchDir> take(const protocol::InstanceRef& ref, const std::string& snapshot);

 private:
  struct Fetched {
    std::string snapshot;
    std::shared_ptr<ScratchDir> dir;
    Timer expiry;
  };

  Host& host_;
  std::map<protocol::InstanceRef, Fetched> fetched_;
};

// Creates `target`/data/`volume` from files that were fetched. False if they cannot be used.
// Blocks.
bool moveFetchedFiles(const ScratchDir& fetched, const std::string& volume,
                      const std::string& target);

}  // namespace cctl::shim

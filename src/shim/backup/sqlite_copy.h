// Gives restic a consistent copy of a SQLite database that is in use. Blocks.
#pragma once

#include <string>

#include "base/cancel.h"
#include "shim/backup/scratch_dir.h"

namespace cctl::shim {

struct DatabaseCopy {
  Result<void> covered{};
  bool has_blocked_writers = false;  // it is not in WAL mode, and was never idle for long enough
};

// Copies the database at `path` below `data` into `scratch`, and mounts the copy over the original.
// Call prepareForSqlite() first, so that only this worker and its children see the mount.
[[nodiscard]] DatabaseCopy coverWithCopy(const std::string& data, const std::string& path,
                                         const ScratchDir& scratch, Deadline deadline);

}  // namespace cctl::shim

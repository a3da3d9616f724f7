// Copies a SQLite database that is not in WAL mode between two writes, without taking a lock.
// Blocks.
//
// The copy is kept only if the database was idle before and after it was read, and has not changed
// meanwhile. It is idle if no writer has a lock, and no journal has anything to roll back.
#pragma once

#include "base/cancel.h"
#include "base/fd.h"
#include "shim/backup/sqlite_jail.h"

namespace cctl::shim {

// Fills the file `copy`, which must be open for reading and writing. Returns false if the writers
// have left no gap that was long enough; the content of `copy` is then of no use.
[[nodiscard]] Result<bool> copyWhileIdle(const OpenDatabase& database, const Fd& copy,
                                         Deadline deadline);

}  // namespace cctl::shim

// Turns a collector's file into a plain core. It blocks, so only a worker process may call it.
#pragma once

#include <cstdint>

#include "shim/supervise/collector_store.h"

namespace cctl::shim {

// Writes the core of process `pid` from `stored`, which is open as `from`, to the empty file `to`.
// Blocks of zeros become holes, and what lies beyond `limit` bytes is cut off, as the kernel does.
// It fails rather than take more than half of the free space.
[[nodiscard]] bool unpackCore(const StoredCore& stored, int pid, int from, int to, uint64_t limit);

}  // namespace cctl::shim

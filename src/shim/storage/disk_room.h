// Keeps restores and cores from filling a disk that other services use.
#pragma once

#include <cstdint>
#include <string>
#include <vector>
#include "base/result.h"

namespace cctl::shim {

// kRefused unless `bytes` fit on the file systems of `dirs`, which need not exist yet.
[[nodiscard]] Result<void> checkRoomFor(uint64_t bytes, const std::vector<std::string>& dirs,
                                        const char* what = "the snapshot");
// Whether the disk of `dir` has `bytes` free beside its reserve.
bool hasRoomFor(uint64_t bytes, const std::string& dir);
// Fails if the disk is nearly full. A restore calls it while it runs, because its size is only an
// estimate.
[[nodiscard]] Result<void> checkNotFull(const std::string& dir);

}  // namespace cctl::shim

// Reads the central directory of a zip file (PKWARE's APPNOTE, 4.3), for the checks that unzip
// makes and libarchive does not.
#pragma once

#include <cstdint>
#include <vector>

#include "base/result.h"

namespace cctl::release {

// The CRC-32 of each entry, in the order of their data. kBadInput if the directory is damaged, or
// if an entry's own header disagrees with it.
[[nodiscard]] Result<std::vector<uint32_t>> readZipChecksums(int fd);

}  // namespace cctl::release

// The fingerprint of a release is the sum of those of its files. So it can be collected in any
// order, and corrected for a change that the shim itself makes. 0 stands for none.
#pragma once

#include <sys/stat.h>

#include <cstdint>
#include <string_view>

namespace cctl::shim {

// Of its path in the release, inode, size and times.
uint64_t fingerprintOf(std::string_view path, const struct stat& info);

}  // namespace cctl::shim

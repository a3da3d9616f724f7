// Finds out by writing whether a file system takes writes.
#pragma once

#include <string>

namespace cctl::shim {

// Writes a byte to a file without a name in `dir`. Returns the error if it is one of the disk, such
// as "Read-only file system", and otherwise nothing. It blocks as long as the file system does.
std::string whyUnwritable(const std::string& dir);
// The same, but nothing for a full disk, on which the shim can still store a mark.
std::string whyBroken(const std::string& dir);
bool isOnReadOnlyDisk(const std::string& dir);

}  // namespace cctl::shim

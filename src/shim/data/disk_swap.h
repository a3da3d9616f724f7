// Replaces the contents of a directory that cannot be renamed, because a disk is mounted there.
//
// That takes many renames. A mark in the instance's directory commits to all of them, and whoever
// uses the data next completes them.
#pragma once

#include <string>

#include "base/result.h"
#include "protocol/messages.h"

namespace cctl::shim {

struct DiskSwap {
  std::string dir;
  std::string staging;  // in `dir`; its directory `data` has the new contents
  std::string aside;    // in `dir`; is created for the old contents
};

[[nodiscard]] Result<void> beginSwap(const std::string& root, const protocol::InstanceRef& ref,
                                     const DiskSwap& swap);
bool isSwapPending(const std::string& root, const protocol::InstanceRef& ref);
// Does nothing if none is pending, or its disk is not mounted. It blocks, and can be repeated.
[[nodiscard]] Result<void> finishSwap(const std::string& root, const protocol::InstanceRef& ref);

// Moves the entries of one directory into another, except lost+found and the shim's own. `to` gets
// the owner and the mode of `from`. It returns once that is on the disk.
[[nodiscard]] Result<void> moveContents(const std::string& from, const std::string& to);

}  // namespace cctl::shim

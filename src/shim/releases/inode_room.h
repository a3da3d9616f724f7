// Keeps releases from taking a file system's last inodes and bytes.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"
#include "shim/releases/release_manifest.h"

namespace cctl::shim {

struct FreeSpace {
  uint64_t bytes = 0;  // without the reserve for root
  uint64_t block_size = 0;
};
[[nodiscard]] Result<FreeSpace> freeSpaceOf(const std::string& dir);

uint64_t countDirectories(const ReleaseManifest& release);

enum class InodeUse {
  kInstallation,
  kStart,  // may take the reserve, so that a rollback works where a deploy no longer does
};

// kNoSpace unless the file system of `dir` has `needed` inodes and a reserve for other programs.
[[nodiscard]] Result<void> checkInodeRoom(const std::string& dir, const ReleaseManifest& release,
                                          uint64_t needed, InodeUse use);

}  // namespace cctl::shim

#include "shim/releases/inode_room.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>

namespace cctl::shim {
namespace {

constexpr uint64_t kReservedInodePercent = 5;
constexpr uint64_t kMostReservedInodes = 20'000;

}  // namespace

Result<FreeSpace> freeSpaceOf(const std::string& dir) {
  struct statvfs disk{};
  if (::statvfs(dir.c_str(), &disk) != 0) return failErrno(errno, dir);
  return FreeSpace{.bytes = uint64_t{disk.f_bavail} * disk.f_frsize, .block_size = disk.f_frsize};
}

// The files are sorted, so each directory's files follow each other.
uint64_t countDirectories(const ReleaseManifest& release) {
  uint64_t count = 1;
  std::string_view previous;
  for (const protocol::ReleaseFile& file : release.files) {
    const auto differing = std::ranges::mismatch(file.path, previous).in1;
    count += static_cast<uint64_t>(std::count(differing, file.path.end(), '/'));
    previous = file.path;
  }
  return count;
}

Result<void> checkInodeRoom(const std::string& dir, const ReleaseManifest& release, uint64_t needed,
                            InodeUse use) {
  struct statvfs disk{};
  if (::statvfs(dir.c_str(), &disk) != 0) return failErrno(errno, dir);
  if (disk.f_files == 0) return {};  // Btrfs has no limit
  const uint64_t reserve =
      use == InodeUse::kStart
          ? 0
          : std::min<uint64_t>(disk.f_files / 100 * kReservedInodePercent, kMostReservedInodes);
  if (needed + reserve <= disk.f_favail) return {};
  return fail(Code::kNoSpace,
              "{} {} needs {} inodes on the disk of {}, which has {} free and must keep {} for "
              "other programs; 'clusterctl release prune --keep 2' removes old releases",
              release.service, release.version, needed, dir, disk.f_favail, reserve);
}

}  // namespace cctl::shim

#include "shim/storage/disk_room.h"

#include <sys/stat.h>
#include <sys/statvfs.h>
#include <set>
#include "base/clock.h"
#include "base/text.h"

namespace cctl::shim {
namespace {

struct FreeSpace {
  dev_t device = 0;
  uint64_t bytes = 0;
  uint64_t reserve = 0;
};

FreeSpace freeSpaceAt(std::string dir) {
  constexpr uint64_t kLargestReserve = 512 << 20;
  struct stat info{};
  while (::stat(dir.c_str(), &info) != 0 && dir.size() > 1)
    dir.erase(std::max<size_t>(dir.rfind('/'), 1));
  struct statvfs disk{};
  if (::statvfs(dir.c_str(), &disk) != 0 || disk.f_blocks == 0)
    return {info.st_dev, UINT64_MAX >> 8};  // a file system of unknown size counts as large enough
  return {info.st_dev, disk.f_bavail * disk.f_frsize,
          std::min<uint64_t>(disk.f_blocks * disk.f_frsize / 20, kLargestReserve)};
}

}  // namespace

Result<void> checkRoomFor(uint64_t bytes, const std::vector<std::string>& dirs, const char* what) {
  std::set<dev_t> devices;
  FreeSpace all;
  for (const std::string& dir : dirs)
    if (const FreeSpace one = freeSpaceAt(dir); devices.insert(one.device).second) {
      all.bytes += one.bytes;
      all.reserve += one.reserve;
    }
  if (bytes + all.reserve <= all.bytes) return {};
  return fail(Code::kRefused,
              "{} needs {} and a reserve of {}, but only {} is free in {}; make room there", what,
              humanSize(bytes), humanSize(all.reserve), humanSize(all.bytes), dirs.front());
}

bool hasRoomFor(uint64_t bytes, const std::string& dir) {
  const FreeSpace space = freeSpaceAt(dir);
  return bytes + space.reserve <= space.bytes;
}

Result<void> checkNotFull(const std::string& dir) {
  const FreeSpace space = freeSpaceAt(dir);
  if (space.bytes >= space.reserve / 2) return {};
  return fail(Code::kRefused, "only {} is left in {}; make room there", humanSize(space.bytes),
              dir);
}

}  // namespace cctl::shim

#include "shim/os/disk_reserve.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <optional>

#include "base/file.h"
#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

constexpr int kReserveFiles = 64;
constexpr uint64_t kLargestReserveFile = 128U << 10;
constexpr uint64_t kInodesOfOneWrite = 4;

struct ReserveDisk {
  uint64_t free_bytes = 0;
  uint64_t free_inodes = 0;
  uint64_t file_size = 0;  // the whole reserve takes at most 2% of a small disk
};

// Null for a file system of unknown size.
std::optional<ReserveDisk> examineReserveDisk(const std::string& root) {
  struct statvfs disk{};
  if (::statvfs(paths::shimDir(root).c_str(), &disk) != 0 || disk.f_blocks == 0)
    return std::nullopt;
  return ReserveDisk{
      .free_bytes = (::geteuid() == 0 ? disk.f_bfree : disk.f_bavail) * disk.f_frsize,
      .free_inodes = disk.f_files == 0 ? UINT64_MAX : disk.f_favail,  // btrfs has no limit
      .file_size =
          std::min(kLargestReserveFile, disk.f_blocks * disk.f_frsize / 50 / kReserveFiles)};
}

std::string reserveFile(const std::string& root, int number) {
  return paths::join(paths::reserveDir(root), std::to_string(number));
}

// Deletes one file of the reserve. False if none is left for `purpose`.
bool removeReserveFile(const std::string& root, RoomFor purpose) {
  const int kept = purpose == RoomFor::kRelief ? 0 : kReserveFiles / 4;
  for (int number = kReserveFiles - 1; number >= kept; --number)
    if (::unlink(reserveFile(root, number).c_str()) == 0) return true;
  return false;
}

}  // namespace

// Some file systems count the freed blocks only later, so the number of files is fixed beforehand.
void drawOnReserve(const std::string& root, RoomFor purpose) {
  const std::optional<ReserveDisk> disk = examineReserveDisk(root);
  if (!disk) return;
  // A boot and a stop write several files, and the state may be large.
  const uint64_t files = purpose == RoomFor::kRelief ? 4 : 1;
  uint64_t needed = disk->free_bytes < files * disk->file_size ? files : 0;
  if (disk->free_inodes < files * kInodesOfOneWrite)
    needed = std::max(needed, files * kInodesOfOneWrite - disk->free_inodes);
  while (needed > 0 && removeReserveFile(root, purpose)) --needed;
}

void drawOnReserveFor(const std::string& root, int file, size_t bytes) {
  const std::optional<ReserveDisk> disk = examineReserveDisk(root);
  struct stat info{};
  if (!disk || disk->free_bytes >= bytes + disk->file_size || ::fstat(file, &info) != 0) return;
  const auto allocate = [&](uint64_t size) {
    return ::fallocate(file, FALLOC_FL_KEEP_SIZE, info.st_size, static_cast<off_t>(size)) == 0;
  };
  while (!allocate(bytes) && errno == ENOSPC && removeReserveFile(root, RoomFor::kRoutine))
    allocate(disk->file_size / 2);
}

bool livesOnReserve(const std::string& root) {
  const std::optional<ReserveDisk> disk = examineReserveDisk(root);
  return disk && disk->free_bytes < disk->file_size && exists(reserveFile(root, kReserveFiles / 4));
}

void refillReserve(const std::string& root) {
  constexpr uint64_t kSpareFactor = 3 * kReserveFiles;
  if (exists(reserveFile(root, kReserveFiles - 1))) return;
  const std::optional<ReserveDisk> disk = examineReserveDisk(root);
  if (!disk || disk->free_bytes < kSpareFactor * disk->file_size ||
      disk->free_inodes < kSpareFactor || !makeDirs(paths::reserveDir(root), 0700))
    return;
  for (int number = 0; number < kReserveFiles; ++number) {
    const auto file = openFile(reserveFile(root, number), O_WRONLY | O_CREAT, 0600);
    if (!file) return;
    // Without fallocate(2), as on ZFS, the reserve has only inodes.
    ::fallocate(file->get(), 0, 0, static_cast<off_t>(disk->file_size));
  }
}

}  // namespace cctl::shim

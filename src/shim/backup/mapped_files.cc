#include "shim/backup/mapped_files.h"

#include <sys/stat.h>
#include <array>
#include <charconv>
#include <set>
#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"
#include "shim/data/entries.h"
#include "shim/os/proc.h"

namespace cctl::shim {
namespace {

// A container has other paths, and an overlay other devices. A false match only costs a read.
std::set<uint64_t> inodesMappedForWriting() {
  std::set<uint64_t> inodes;
  for (const int pid : allPids()) {
    const std::string maps = readFile(fmt::format("/proc/{}/maps", pid)).value_or("");
    for (const std::string_view line : splitAt(maps, "\n")) {
      const std::vector<std::string_view> fields = splitAt(line, " ");
      if (fields.size() < 5 || !fields[1].ends_with('s') || !fields[1].contains('w')) continue;
      uint64_t inode = 0;
      std::from_chars(fields[4].begin(), fields[4].end(), inode);
      inodes.insert(inode);
    }
  }
  return inodes;
}

}  // namespace

void touchMappedFiles(const std::string& dir, WallTime since) {
  constexpr std::array<timespec, 2> kOnlyAccessTime{{{0, UTIME_NOW}, {0, UTIME_OMIT}}};
  const std::set<uint64_t> mapped = inodesMappedForWriting();
  for (std::vector<std::string> pending{dir + "/."}; !pending.empty();) {
    const std::string parent = std::move(pending.back());
    pending.pop_back();
    for (const std::string& name : entriesAt(parent)) {
      const std::string path = paths::join(parent, name);
      struct stat info{};
      if (::lstat(path.c_str(), &info) != 0) continue;
      if (S_ISDIR(info.st_mode)) pending.push_back(path);
      const bool is_recent = WallTime(std::chrono::seconds(info.st_ctim.tv_sec + 2)) > since;
      if (S_ISREG(info.st_mode) && (is_recent || mapped.contains(info.st_ino)))
        ::utimensat(AT_FDCWD, path.c_str(), kOnlyAccessTime.data(), AT_SYMLINK_NOFOLLOW);
    }
  }
}

}  // namespace cctl::shim

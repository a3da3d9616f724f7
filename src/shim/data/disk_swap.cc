#include "shim/data/disk_swap.h"

#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>

#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"
#include "shim/data/entries.h"

namespace cctl::shim {
namespace {

constexpr std::string_view kSwapFormat = "1";

Result<void> swapContents(const DiskSwap& swap) {
  const std::string waiting = paths::join(swap.staging, "data");
  const std::string arriving = paths::join(swap.staging, "new");
  if (exists(waiting)) {
    CCTL_CHECK(makeDirs(swap.aside, 0700));
    CCTL_CHECK(moveContents(swap.dir, swap.aside));
    if (::rename(waiting.c_str(), arriving.c_str()) != 0) return failErrno(errno, waiting);
    CCTL_CHECK(syncDir(swap.staging));
  }
  if (exists(arriving)) CCTL_CHECK(moveContents(arriving, swap.dir));
  return {};
}

// Without root, a directory must be writable to get another parent.
bool moveEntry(const Fd& source, const char* name, const Fd& target) {
  if (::renameat(source.get(), name, target.get(), name) == 0) return true;
  struct stat info{};
  if (errno != EACCES || ::fstatat(source.get(), name, &info, AT_SYMLINK_NOFOLLOW) != 0 ||
      !S_ISDIR(info.st_mode) || ::fchmodat(source.get(), name, info.st_mode | S_IWUSR, 0) != 0)
    return false;
  const bool moved = ::renameat(source.get(), name, target.get(), name) == 0;
  return ::fchmodat((moved ? target : source).get(), name, info.st_mode, 0) == 0 && moved;
}

}  // namespace

Result<void> beginSwap(const std::string& root, const protocol::InstanceRef& ref,
                       const DiskSwap& swap) {
  return replaceFile(paths::swapMark(root, ref.service, ref.index),
                     fmt::format("{}\n{}\n{}\n{}", kSwapFormat, swap.dir, swap.staging, swap.aside),
                     0600);
}

bool isSwapPending(const std::string& root, const protocol::InstanceRef& ref) {
  return exists(paths::swapMark(root, ref.service, ref.index));
}

Result<void> finishSwap(const std::string& root, const protocol::InstanceRef& ref) {
  if (!isSwapPending(root, ref)) return {};
  const std::string home = paths::instanceDir(root, ref.service, ref.index);
  CCTL_TRY(const Fd lock, openFile(home, O_RDONLY | O_DIRECTORY));
  if (::flock(lock.get(), LOCK_EX) != 0) return failErrno(errno, home);
  if (!isSwapPending(root, ref)) return {};
  const std::string mark = paths::swapMark(root, ref.service, ref.index);
  CCTL_TRY(const std::string text, readFile(mark));
  const std::vector<std::string_view> lines = splitAt(text, "\n");
  if (lines.size() != 4 || lines[0] != kSwapFormat)
    return fail(Code::kCorrupt, "{} is damaged, or of a newer version", mark);
  const DiskSwap swap{std::string(lines[1]), std::string(lines[2]), std::string(lines[3])};
  if (struct stat info{}; ::lstat(swap.staging.c_str(), &info) != 0 || info.st_uid != ::geteuid())
    return {};
  CCTL_CHECK(swapContents(swap));
  CCTL_CHECK(removeTree(mark));
  CCTL_CHECK(syncDir(home));
  ::rmdir(swap.aside.c_str());  // if there was nothing
  return removeTree(swap.staging);
}

Result<void> moveContents(const std::string& from, const std::string& to) {
  CCTL_TRY(const Fd source, openFile(from + "/.", O_RDONLY | O_DIRECTORY));
  CCTL_TRY(const Fd target, openFile(to + "/.", O_RDONLY | O_DIRECTORY));
  struct stat info{};
  if (::fstat(source.get(), &info) != 0) return failErrno(errno, from);
  CCTL_TRY(const auto names, entriesOf(source, from));
  for (const std::string& name : names)
    if (name != "lost+found" && !moveEntry(source, name.c_str(), target))
      return failErrno(errno, paths::join(from, name));
  if ((::geteuid() == 0 && (::fchown(target.get(), info.st_uid, info.st_gid) != 0 ||
                            ::fchmod(target.get(), info.st_mode & 07777) != 0)) ||
      ::syncfs(target.get()) != 0)
    return failErrno(errno, to);
  return {};
}

}  // namespace cctl::shim

#include "shim/backup/scratch_dir.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>
#include <climits>
#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/container/layout.h"
#include "shim/data/entries.h"
#include "shim/host.h"
#include "shim/os/background.h"
#include "shim/storage/staging.h"

namespace cctl::shim {
namespace {

Result<void> removeScratch(Host& host, const std::string& entry) {
  const std::string containers = paths::containersDir(entry);
  for (const std::string& name : entriesAt(containers)) {
    const std::string group =
        readFile(paths::join(paths::join(containers, name), layout::kCgroupNote)).value_or("");
    if (group.starts_with("command-")) host.cgroups.removeEverywhere(group);
  }
  std::string target(PATH_MAX, '\0');
  if (const ssize_t length = ::readlink(entry.c_str(), target.data(), target.size()); length > 0)
    CCTL_CHECK(removeTree(target.substr(0, static_cast<size_t>(length))));
  return removeTree(entry);
}

// Processes that were just killed may still write there. The next supervisor removes what stays.
void removeScratchLater(Host& host, const std::string& entry) {
  constexpr int kAttempts = 10;
  constexpr int kPauseMillis = 500;
  if (struct stat info{}; ::lstat(entry.c_str(), &info) != 0) return;
  const auto work = [&, shim = ::getpid()] {
    for (int attempt = 0; attempt < kAttempts && becomeWorkerOf(shim); ++attempt) {
      ::poll(nullptr, 0, kPauseMillis);
      if (removeScratch(host, entry)) return true;
    }
    return false;
  };
  if (const int pid = forkWorker(work, -1); pid > 0) {
    const Child reaped_later(host.loop, pid, openPidfd(pid));
  }
}

}  // namespace

ScratchDir::ScratchDir(Host& host, const protocol::InstanceRef& ref)
    : host_(host),
      ref_(ref),
      name_(std::string(paths::kScratchPrefix) + randomHex(6)),
      entry_(paths::join(paths::instanceDir(host.root, ref.service, ref.index), name_)) {}

ScratchDir::~ScratchDir() { removeScratchLater(host_, entry_); }

Result<Fd> ScratchDir::open() const {
  const std::string instance = paths::instanceDir(host_.root, ref_.service, ref_.index);
  CCTL_CHECK(makeDirs(instance));
  CCTL_TRY(const CopyTarget data, copyTargetOf(host_.root, ref_, ""));
  const std::string path =
      data.in_place ? paths::incomingDirInside(data.dir) + "." + name_ : entry_;
  if (data.in_place) {
    if (::symlink(path.c_str(), entry_.c_str()) != 0 && errno != EEXIST)
      return failErrno(errno, entry_);
    CCTL_CHECK(syncDir(instance));
  }
  CCTL_CHECK(makeDirs(path, 0700));
  CCTL_TRY(Fd dir, openFile(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
  if (struct stat info{}; ::fstat(dir.get(), &info) != 0 || info.st_uid != ::geteuid())
    return fail(Code::kFailed, "{} belongs to another user", path);
  return dir;
}

Result<void> ScratchDir::remove() const { return removeScratch(host_, entry_); }

std::string pathBelow(const Fd& dir, std::string_view name) {
  return fmt::format("/proc/{}/fd/{}/{}", ::getpid(), dir.get(), name);
}

void removeStaleScratchDirs(Host& host, const protocol::InstanceRef& ref) {
  const std::string dir = paths::instanceDir(host.root, ref.service, ref.index);
  for (const std::string& name : entriesAt(dir))
    if (name.starts_with(paths::kScratchPrefix)) removeScratchLater(host, paths::join(dir, name));
}

}  // namespace cctl::shim

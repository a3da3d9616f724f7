#include "shim/install/bootstrap_lock.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "base/cancel.h"
#include "base/clock.h"
#include "base/file.h"
#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

constexpr Millis kOlderInstallerTime{5'000};

bool isFileAt(const Fd& file, const std::string& path) {
  struct stat opened{};
  struct stat named{};
  return ::fstat(file.get(), &opened) == 0 && ::stat(path.c_str(), &named) == 0 &&
         opened.st_dev == named.st_dev && opened.st_ino == named.st_ino;
}

// Version 0.1.0 created the file with mode 0644. chmod(2) would not revoke a descriptor that
// another user already has, so the file is removed. Its holder may also be an older installer,
// which gets some time to finish.
Result<Fd> removePublicLockFile(const std::string& path) {
  auto file = openFile(path, O_RDWR);
  struct stat info{};
  if (!file || ::fstat(file->get(), &info) != 0 || (info.st_mode & 077) == 0) return Fd();
  const Deadline deadline = Deadline::in(kOlderInstallerTime);
  while (::flock(file->get(), LOCK_EX | LOCK_NB) != 0 && !deadline.passed()) ::usleep(10'000);
  if (isFileAt(*file, path) && ::unlink(path.c_str()) != 0 && errno != ENOENT)
    return failErrno(errno, path);
  return file;
}

}  // namespace

Result<BootstrapLock> lockBootstrap(const std::string& root) {
  const std::string path = paths::bootstrapLock(root);
  BootstrapLock lock;
  CCTL_TRY(lock.replaced_file, removePublicLockFile(path));
  do {
    CCTL_CHECK(makeDirs(paths::shimBinDir(root)));
    CCTL_TRY(lock.file, openFile(path, O_RDWR | O_CREAT, 0600));
    while (::flock(lock.file.get(), LOCK_EX) != 0)
      if (errno != EINTR) return failErrno(errno, path);
  } while (!isFileAt(lock.file, path));  // the previous holder may have purged the root
  return lock;
}

}  // namespace cctl::shim

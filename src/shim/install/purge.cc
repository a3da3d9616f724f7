#include "shim/install/purge.h"

#include <unistd.h>

#include <cerrno>
#include <tuple>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/storage/account_dirs.h"

namespace cctl::shim {

Result<void> purgeRoot(const std::string& root) {
  CCTL_TRY(const auto names, listDir(root));
  const std::string shim_dir = paths::shimDir(root);
  for (const std::string& name : names) {
    const std::string path = paths::join(root, name);
    if (path == shim_dir) continue;
    auto removed = removeTree(path);
    // lost+found belongs to the file system, and only root can open it.
    if (!removed && name != "lost+found") return removed;
  }
  std::ignore = removeTree(sharedMemoryDirOf(root));  // or else the next boot
  CCTL_CHECK(removeTree(shim_dir));  // last, so that a failed purge can be run again
  if (::rmdir(root.c_str()) == 0) return {};
  const bool remains =
      errno == ENOTDIR || errno == EBUSY || errno == EACCES || errno == EPERM || errno == EROFS;
  if (remains) return {};
  return failErrno(errno, root);
}

}  // namespace cctl::shim

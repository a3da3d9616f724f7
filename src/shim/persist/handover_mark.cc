#include "shim/persist/handover_mark.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "base/file.h"
#include "model/core/host_paths.h"

namespace cctl::shim {

bool hasHandoverMark(const std::string& root, const protocol::InstanceRef& ref) {
  struct stat info{};
  return ::lstat(paths::handoverMark(root, ref.service, ref.index).c_str(), &info) == 0;
}

Result<void> setHandoverMark(const std::string& root, const protocol::InstanceRef& ref,
                             bool is_set) {
  const std::string mark = paths::handoverMark(root, ref.service, ref.index);
  const std::string current = paths::currentLink(root, ref.service, ref.index);
  if (!is_set && ::unlink(mark.c_str()) != 0 && errno != ENOENT) return failErrno(errno, mark);
  // A second name for `current` takes neither a block nor an inode.
  if (is_set && ::linkat(AT_FDCWD, current.c_str(), AT_FDCWD, mark.c_str(), 0) != 0 &&
      ::symlink("current", mark.c_str()) != 0 && errno != EEXIST)
    return failErrno(errno, mark);
  return syncDir(paths::instanceDir(root, ref.service, ref.index));
}

}  // namespace cctl::shim

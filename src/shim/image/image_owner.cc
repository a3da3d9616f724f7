#include "shim/image/image_owner.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/os/blocking_children.h"

namespace cctl::shim {
namespace {

// The text of a uid_map or gid_map that exchanges two IDs, and keeps all others.
std::string exchangingIdMap(uint64_t from, uint64_t to) {
  constexpr uint64_t kIds = UINT32_MAX;
  const auto keep = [](uint64_t first, uint64_t end) {
    return first < end ? fmt::format("{0} {0} {1}\n", first, end - first) : "";
  };
  if (from == 0 || from == to) return keep(0, kIds);
  const auto [low, high] = std::minmax(from, to);
  return fmt::format("{0} {1} 1\n{1} {0} 1\n", from, to) + keep(0, low) + keep(low + 1, high) +
         keep(high + 1, kIds);
}

}  // namespace

Result<void> mountWithOwner(const std::string& tree, const OwnerChange& change) {
  CCTL_TRY(const Fd mapping, createUserNamespace(exchangingIdMap(change.from.uid, change.to.uid),
                                                 exchangingIdMap(change.from.gid, change.to.gid)));
  const Fd copy(::open_tree(AT_FDCWD, tree.c_str(), OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC));
  mount_attr settings{};
  settings.attr_set = MOUNT_ATTR_IDMAP;
  settings.userns_fd = static_cast<uint64_t>(mapping.get());
  if (!copy || ::mount_setattr(copy.get(), "", AT_EMPTY_PATH, &settings, sizeof settings) != 0 ||
      ::move_mount(copy.get(), "", AT_FDCWD, tree.c_str(),
                   MOVE_MOUNT_F_EMPTY_PATH | MOVE_MOUNT_T_SYMLINKS) != 0)
    return failErrno(errno, tree);
  return {};
}

Result<void> changeOwnerBelow(const std::string& path, const OwnerChange& change) {
  struct stat info{};
  if (::lstat(path.c_str(), &info) != 0) return failErrno(errno, path);
  const uid_t uid = info.st_uid == change.from.uid ? change.to.uid : info.st_uid;
  const gid_t gid =
      info.st_gid == change.from.gid && info.st_gid != 0 ? change.to.gid : info.st_gid;
  if ((uid != info.st_uid || gid != info.st_gid) && ::lchown(path.c_str(), uid, gid) != 0)
    return failErrno(errno, "cannot change the owner of " + path);
  if (!S_ISDIR(info.st_mode)) return {};
  CCTL_TRY(const std::vector<std::string> names, listDir(path));
  for (const std::string& name : names)
    CCTL_CHECK(changeOwnerBelow(paths::join(path, name), change));
  return {};
}

}  // namespace cctl::shim

#include "shim/container/filesystems.h"

#include <fcntl.h>
#include <sched.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <tuple>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/container/layer_seed.h"
#include "shim/container/layout.h"
#include "shim/data/archive.h"
#include "shim/data/disk_swap.h"
#include "shim/data/entries.h"
#include "shim/image/image_mount.h"
#include "shim/image/image_owner.h"
#include "shim/image/image_user.h"

namespace cctl::shim {
namespace {

constexpr size_t kMostAccountBytes = 4U << 20;

// While `work` runs, every path and link resolves inside the image.
template <typename Work>
auto insideImage(Work work) -> decltype(work()) {
  CCTL_TRY(const Fd host_root, openFile("/", O_RDONLY | O_DIRECTORY));
  if (::chroot(layout::kRootfs) != 0 || ::chdir("/") != 0) return failErrno(errno, "chroot");
  auto result = work();
  if (::fchdir(host_root.get()) != 0 || ::chroot(".") != 0) return failErrno(errno, "chroot");
  return result;
}

std::string readAccounts(const char* path) {  // it may be a FIFO
  const Fd file(::open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  return readAll(file.get(), kMostAccountBytes).value_or("");
}

// An image in which that path can be no file runs without the change.
Result<void> writeAccounts(const char* path, int flags, std::string_view text) {
  const auto file = openFile(path, O_WRONLY | O_CREAT | O_NONBLOCK | flags, 0644);
  if (file) return writeAll(file->get(), text);
  return file.error().code == Code::kNoSpace ? fail(file.error()) : Result<void>();
}

Result<void> addAccount(const char* path, const std::string& name, uint32_t id,
                        std::string_view rest) {
  ::mkdir("/etc", 0755);
  return writeAccounts(path, O_APPEND, missingAccountLine(readAccounts(path), name, id, rest));
}

Result<void> addAliases(const char* path, uint32_t from, uint32_t to,
                        std::optional<uint32_t> group = std::nullopt) {
  const std::string before = readAccounts(path);
  const std::string after = withAliases(before, from, to, group);
  return after == before ? Result<void>() : writeAccounts(path, O_TRUNC, after);
}

// Programs look for /.dockerenv to learn that they are in a container. An image that was exported
// from a container may have an empty /etc/mtab. One that has no place for either runs without.
Result<void> addFilesOfDocker() {
  ::mknod("/.dockerenv", S_IFREG | 0755, 0);
  ::mkdir("/etc", 0755);
  ::unlink("/etc/mtab");
  if (::symlink("/proc/mounts", "/etc/mtab") != 0 && errno == ENOSPC)
    return failErrno(errno, "/etc/mtab");
  return {};
}

// Opening a file for writing does that. A copy would part a file from its other hard links.
void copyUp(const std::string& path) {
  if (struct stat info{}; ::lstat(path.c_str(), &info) == 0 && info.st_nlink == 1)
    std::ignore = openFile(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK);
}

// The paths are relative, because a comma or a colon would end them.
Result<void> mountLayers(const std::string& image_root, const std::string& dir) {
  struct stat top{};
  if (::chdir(dir.c_str()) != 0 || ::stat("image", &top) != 0 || ::mkdir("work", 0700) != 0 ||
      ::mkdir("upper", 0700) != 0 || ::chown("upper", top.st_uid, top.st_gid) != 0 ||
      ::chmod("upper", top.st_mode & 07777) != 0)
    return failErrno(errno, dir);
  CCTL_TRY(const std::string lower, lowerLayersOf(image_root));
  // Without "volatile" (Linux 5.10), each exit syncs the host's whole file system.
  const std::string layers = lower + ",upperdir=upper,workdir=work";
  for (const std::string& options : {layers + ",volatile", layers})
    if (::mount("overlay", layout::kRootfs, "overlay", MS_NODEV, options.c_str()) == 0) return {};
  return failErrno(errno, "cannot mount an overlay file system on " + dir);
}

Result<void> mountOverlay(const std::string& image_root, const std::string& dir) {
  if (::chdir(dir.c_str()) != 0 ||
      (image_root.empty() ? ::mkdir("image", 0755) : ::symlink(image_root.c_str(), "image")) != 0)
    return failErrno(errno, dir);
  return mountLayers(image_root, dir);
}

// Call it inside the image. nullopt if the image names root, no user, or one that it lacks.
std::optional<OwnerChange> findOwnerChange(const ContainerOrder& order) {
  if (order.image_user.empty()) return std::nullopt;
  const std::string users = readAccounts("/etc/passwd");
  const std::string groups = readAccounts("/etc/group");
  const Result<User> from = resolveImageUser(order.image_user, users, groups);
  const Result<User> to = resolveImageUser(order.user, users, groups);
  if (!from || !to || from->uid == 0) return std::nullopt;
  return OwnerChange{.from = *from, .to = *to};
}

Result<void> mountOverlayAgain(const std::string& image_root, const std::string& dir) {
  ::umount2(layout::kRootfs, 0);
  for (const char* name : {"work", "upper"}) CCTL_CHECK(removeTree(paths::join(dir, name)));
  return mountLayers(image_root, dir);
}

// Only a mounted image shows its accounts, so this mounts it a second time.
Result<void> takeOverFilesOfImageUser(const ContainerOrder& order, const std::string& dir) {
  using Found = Result<std::optional<OwnerChange>>;
  CCTL_TRY(const auto change, insideImage([&] { return Found(findOwnerChange(order)); }));
  if (!change) return {};
  if (mountWithOwner(order.image_root, *change)) {
    const bool is_mapped = mountOverlayAgain(order.image_root, dir).has_value();
    ::umount2(order.image_root.c_str(), MNT_DETACH);  // the overlay has its own copy
    if (is_mapped) return {};
    CCTL_CHECK(mountOverlayAgain(order.image_root, dir));
  }
  return insideImage([&] { return changeOwnerBelow("/", *change); });
}

// A volume such as /.config is found only while the home directory stays "/".
bool storesInTopDirectory(const ContainerOrder& order) {
  const auto is_hidden = [](const HostMount& one) { return one.inside.starts_with("/."); };
  return std::ranges::any_of(order.volumes, is_hidden) ||
         std::ranges::any_of(order.mounts, is_hidden);
}

Result<void> copyFromImage(const std::string& inside, const std::string& to, const User& user,
                           bool user_owns_it) {
  const std::string spool = to + ".archive";
  CCTL_CHECK(removeTree(spool));
  CCTL_TRY(const Fd archive, openFile(spool, O_RDWR | O_CREAT | O_EXCL, 0600));
  ::unlink(spool.c_str());
  const HostAccounts numeric = numericAccounts();
  CCTL_TRY(const bool found, insideImage([&]() -> Result<bool> {
             if (!isDirectory(inside)) return false;
             CCTL_CHECK(packTree(inside + "/.", archive.get(), numeric));
             return true;
           }));
  const FileOwner owner{user.uid, user.gid};
  if (found) {
    ::lseek(archive.get(), 0, SEEK_SET);
    return unpackTree(archive.get(), to, numeric,
                      user_owns_it ? std::optional(owner) : std::nullopt);
  }
  if (::mkdir(to.c_str(), 0755) != 0 || ::chown(to.c_str(), owner.uid, owner.gid) != 0)
    return failErrno(errno, to);
  return {};
}

// Another container may have mounted the volume, so the directory itself stays. The copy is made
// inside it, and the next start completes an interrupted move from there. All paths start at a
// descriptor, because that container could rename what is in the volume.
Result<void> fillEmptyVolume(const HostMount& volume, const User& user, bool user_owns_it) {
  const std::string staging = paths::incomingDirInside(volume.host) + "-image";
  std::vector<std::string> entries = entriesAt(volume.host, 2);
  std::erase(entries, "lost+found");
  const bool is_resumed = exists(staging + "/whole");
  if (!is_resumed) {
    if (!entries.empty()) return {};
    struct stat top{};
    if (::stat(volume.host.c_str(), &top) != 0) return failErrno(errno, volume.host);
    CCTL_TRY(const bool has_files,
             insideImage([&]() -> Result<bool> { return !entriesAt(volume.inside, 1).empty(); }));
    // Without files to bring, only a user that could not write there changes the owner.
    if (!has_files &&
        (volume.read_only || top.st_uid != 0 || user.uid == 0 || (top.st_mode & S_IWOTH) != 0))
      return {};
    if (!removeTree(staging) || ::mkdir(staging.c_str(), 0700) != 0) return {};  // it is read-only
  }
  CCTL_TRY(const Fd dir, openFile(staging, O_RDONLY | O_DIRECTORY | O_NOFOLLOW));
  if (struct stat info{}; ::fstat(dir.get(), &info) != 0 || info.st_uid != 0) return {};
  const std::string fresh = fmt::format("/proc/self/fd/{}/new", dir.get());
  if (!is_resumed) {
    CCTL_CHECK(copyFromImage(volume.inside, fresh, user, user_owns_it));
    if (::syncfs(dir.get()) != 0 || ::renameat(dir.get(), "new", dir.get(), "whole") != 0)
      return failErrno(errno, volume.host);
  }
  const Fd whole(::openat(dir.get(), "whole", O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  if (!whole) return failErrno(errno, staging);
  CCTL_CHECK(moveContents(fmt::format("/proc/self/fd/{}", whole.get()), volume.host));
  return removeTree(staging);
}

Result<void> createVolume(const HostMount& volume, const User& user, bool user_owns_it) {
  const std::string data_dir = volume.host.substr(0, std::max<size_t>(volume.host.rfind('/'), 1));
  if (volume.create) CCTL_CHECK(makeDirs(data_dir, 0700));
  CCTL_TRY(const Fd lock, openFile(data_dir, O_RDONLY | O_DIRECTORY));
  if (::flock(lock.get(), LOCK_EX) != 0) return failErrno(errno, data_dir);
  if (struct stat info{}; ::lstat(volume.host.c_str(), &info) == 0) {
    if (S_ISDIR(info.st_mode)) return fillEmptyVolume(volume, user, user_owns_it);
    if (volume.create && exists(volume.host)) return {};  // a file, or a link
    return fail(Code::kFailed, "the volume {} is not a directory; for a link, use `mounts`",
                volume.host);
  }
  const std::string fresh = paths::join(data_dir, ".new-volume");
  CCTL_CHECK(removeTree(fresh));
  CCTL_CHECK(copyFromImage(volume.inside, fresh, user, user_owns_it));
  if (::syncfs(lock.get()) != 0 || ::rename(fresh.c_str(), volume.host.c_str()) != 0)
    return failErrno(errno, volume.host);
  return syncDir(data_dir);
}

}  // namespace

Result<void> mountContainerRoot(const ContainerOrder& order, const std::string& dir) {
  CCTL_CHECK(makeDirs(layout::kPrivateMount));
  // As a slave, it does not keep what the host unmounts.
  if (::unshare(CLONE_NEWNS) != 0 ||
      ::mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) != 0 ||
      ::mount("proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) != 0 ||
      ::mount("tmpfs", layout::kPrivateMount, "tmpfs", MS_NOSUID, "mode=700,size=64m") != 0)
    return failErrno(errno, "cannot create a mount namespace");
  CCTL_CHECK(makeDirs(layout::kRootfs));
  CCTL_CHECK(mountOverlay(order.image_root, dir));
  CCTL_CHECK(takeOverFilesOfImageUser(order, dir));
  const std::vector<std::string> long_paths = filesWithLongPaths(order.image_root);
  return insideImage([&] {
    for (const std::string& path : long_paths) copyUp(path);
    return addFilesOfDocker();
  });
}

Result<User> findContainerUser(const ContainerOrder& order) {
  return insideImage([&]() -> Result<User> {
    CCTL_TRY(User user,
             resolveImageUser(order.user, readAccounts("/etc/passwd"), readAccounts("/etc/group")));
    if (order.account_name.empty()) return user;
    const std::optional<OwnerChange> change = findOwnerChange(order);
    if (change && !storesInTopDirectory(order)) user.home = change->from.home;
    CCTL_CHECK(addAccount("/etc/passwd", order.account_name, user.uid,
                          fmt::format("{}::{}:/bin/sh", user.gid, user.home)));
    CCTL_CHECK(addAccount("/etc/group", order.account_name, user.gid, ""));
    if (!change) return user;
    CCTL_CHECK(addAliases("/etc/passwd", change->from.uid, user.uid, user.gid));
    CCTL_CHECK(addAliases("/etc/group", change->from.gid, user.gid));
    if (order.inherits_groups)
      user.groups.append_range(groupsToInherit(change->from, readAccounts("/etc/group")));
    return user;
  });
}

Result<void> createVolumes(const ContainerOrder& order, const User& user) {
  const bool user_owns_it = order.user_owns_volumes && user.uid != 0;
  for (const HostMount& volume : order.volumes)
    CCTL_CHECK(createVolume(volume, user, user_owns_it));
  for (const HostMount& mount : order.mounts)
    if (mount.create) CCTL_CHECK(createVolume(mount, user, user_owns_it));
  return seedVolumes(order, user.uid, user.gid);
}

}  // namespace cctl::shim

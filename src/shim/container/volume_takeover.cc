#include "shim/container/volume_takeover.h"

#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <array>
#include <climits>
#include <set>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/container/layer_files.h"
#include "shim/container/layer_scan.h"
#include "shim/container/layout.h"
#include "shim/data/entries.h"

namespace cctl::shim {
namespace {

constexpr char kUnfinishedSeed[] = ".clusterctl-seed";

std::string entryIn(const Fd& dir, const std::string& name) {
  return fmt::format("/proc/self/fd/{}/{}", dir.get(), name);
}

// The container had deleted them.
void removeFilesOfImage(const Fd& dir, const std::string& name, const std::string& inside) {
  if (const Result<Fd> below = openDirBelow(dir, name)) {
    for (const std::string& child : entriesAt(entryIn(*below, ".")))
      removeFilesOfImage(*below, child, paths::join(inside, child));
    ::unlinkat(dir.get(), name.c_str(), AT_REMOVEDIR);  // if it is empty
  } else if (isFreeInVolume(entryIn(dir, name), inside)) {
    ::unlinkat(dir.get(), name.c_str(), 0);
  }
}

Result<void> copyLinkIntoVolume(const std::string& source, const std::string& target,
                                FileOwner owner) {
  std::string text(PATH_MAX + 1, '\0');
  ::unlink(target.c_str());
  if (::readlink(source.c_str(), text.data(), PATH_MAX) < 0 ||
      ::symlink(text.c_str(), target.c_str()) != 0 ||
      ::lchown(target.c_str(), owner.uid, owner.gid) != 0)
    return failErrno(errno, "cannot copy a link");
  return {};
}

struct FileTakeover {
  FileOwner user;
  std::set<std::string> databases{};  // with their journals, by the path inside

  FileOwner ownerFor(const struct stat& info) const {
    return user.uid != 0 ? user : FileOwner{info.st_uid, info.st_gid};
  }

  Result<void> moveFile(const std::string& source, const struct stat& info, const Fd& to,
                        const std::string& name) const {
    const FileOwner owner = ownerFor(info);
    if (::lchown(source.c_str(), owner.uid, owner.gid) == 0 &&
        ::rename(source.c_str(), entryIn(to, name).c_str()) == 0)
      return {};
    CCTL_CHECK(S_ISLNK(info.st_mode) ? copyLinkIntoVolume(source, entryIn(to, name), owner)
                                     : copyIntoVolume(source, to, name, owner));
    if (::fsync(to.get()) != 0 || ::unlink(source.c_str()) != 0) return failErrno(errno, name);
    return {};
  }

  // Sockets and FIFOs have no content, and their program creates them again.
  Result<void> moveEntry(const Fd& from, const Fd& to, const std::string& name,
                         const std::string& inside) const {
    const std::string source = entryIn(from, name);
    struct stat info{};
    if (::lstat(source.c_str(), &info) != 0) return failErrno(errno, inside);
    if (hasOverlayMark(source, "metacopy")) return removeTree(source);  // the image has its content
    if (S_ISDIR(info.st_mode)) {
      if (isFreeInVolume(entryIn(to, name), inside)) ::unlinkat(to.get(), name.c_str(), 0);
      if (::mkdirat(to.get(), name.c_str(), 0700) != 0 && errno != EEXIST)
        return failErrno(errno, inside);
      CCTL_TRY(const Fd below, openDirBelow(from, name));
      const Result<Fd> target = openDirBelow(to, name);
      return target ? moveEntries(below, *target, inside) : Result<void>();
    }
    if (databases.contains(inside)) return {};
    removeFilesOfImage(to, name, inside);
    const bool has_content = S_ISREG(info.st_mode) || S_ISLNK(info.st_mode);
    if (!has_content || !isFreeInVolume(entryIn(to, name), inside)) return {};
    return moveFile(source, info, to, name);
  }

  Result<void> moveEntries(const Fd& from, const Fd& to, const std::string& inside) const {
    struct stat written{};
    struct stat present{};
    if (::fstat(from.get(), &written) != 0 || ::fstat(to.get(), &present) != 0)
      return failErrno(errno, inside);
    if (const FileOwner owner = ownerFor(written);
        present.st_uid == 0 && (::fchmod(to.get(), written.st_mode & 07777) != 0 ||
                                ::fchown(to.get(), owner.uid, owner.gid) != 0))
      return failErrno(errno, inside);
    if (hasOverlayMark(entryIn(from, "."), "opaque")) {
      removeFilesOfImage(to, ".", inside);
      ::fremovexattr(from.get(), "trusted.overlay.opaque");
    }
    CCTL_TRY(const auto names, entriesOf(from, inside));
    for (const std::string& name : names)
      CCTL_CHECK(moveEntry(from, to, name, paths::join(inside, name)));
    return {};
  }
};

}  // namespace

Result<void> takeOverFiles(const std::string& copy, const HostMount& volume, FileOwner user) {
  CCTL_TRY(const Fd layer, openFile(copy, kOpenEntry | O_DIRECTORY));
  CCTL_TRY(const Fd from, openDirBelow(layer, volume.inside));
  CCTL_TRY(const Fd to, openFile(volume.host, O_RDONLY | O_DIRECTORY));
  FileTakeover takeover{user};
  for (const FoundDatabase& one : findDatabases(entryIn(from, "."))) {
    ::unlink(entryIn(from, one.path + "-shm").c_str());
    for (const char* suffix : kDatabaseSuffixes)
      takeover.databases.insert(volume.inside + one.path + suffix);
  }
  CCTL_CHECK(takeover.moveEntries(from, to, volume.inside));
  if (::syncfs(to.get()) != 0) return failErrno(errno, volume.host);
  return {};
}

bool isFreeInVolume(const std::string& path, const std::string& inside) {
  struct stat present{};
  struct stat original{};
  if (::lstat(path.c_str(), &present) != 0) return true;
  return !S_ISDIR(present.st_mode) && ::lstat((layout::kRootfs + inside).c_str(), &original) == 0 &&
         present.st_size == original.st_size && present.st_mtime == original.st_mtime;
}

Result<void> copyIntoVolume(const std::string& source, const Fd& dir, const std::string& name,
                            FileOwner owner, mode_t mode) {
  CCTL_TRY(const Fd from, openFile(source, kOpenEntry));
  ::unlinkat(dir.get(), kUnfinishedSeed, 0);
  const Fd to(::openat(dir.get(), kUnfinishedSeed, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  struct stat info{};
  if (!to || ::fstat(from.get(), &info) != 0 || ::fchown(to.get(), owner.uid, owner.gid) != 0 ||
      ::fchmod(to.get(), mode != 0 ? mode : info.st_mode & 0777) != 0)
    return failErrno(errno, name);
  ssize_t sent = 1;
  while (sent > 0) sent = ::sendfile(to.get(), from.get(), nullptr, size_t{1} << 30);
  const std::array times{info.st_atim, info.st_mtim};
  if (sent < 0 || ::futimens(to.get(), times.data()) != 0 || ::fsync(to.get()) != 0 ||
      ::renameat(dir.get(), kUnfinishedSeed, dir.get(), name.c_str()) != 0)
    return failErrno(errno, name);
  return {};
}

}  // namespace cctl::shim

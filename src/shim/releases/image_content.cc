#include "shim/releases/image_content.h"

#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <vector>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/image/image_mount.h"

namespace cctl::shim {
namespace {

Result<void> copyImageFile(const std::string& from, const std::string& to) {
  constexpr size_t kMostAtOnce = 1U << 30U;
  CCTL_TRY(const Fd in, openFile(from, O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
  CCTL_TRY(const Fd out, openFile(to, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, 0400));
  for (;;) {
    const ssize_t sent = ::sendfile(out.get(), in.get(), nullptr, kMostAtOnce);
    if (sent == 0) return {};
    if (sent < 0 && errno != EINTR) return failErrno(errno, to);
  }
}

}  // namespace

bool isStandInFor(const protocol::ReleaseFile& content, const std::string& path) {
  struct stat info{};
  return ::lstat(path.c_str(), &info) == 0 && S_ISREG(info.st_mode) &&
         info.st_size == static_cast<off_t>(content.size) &&
         ::getxattr(path.c_str(), kMetacopyAttribute, nullptr, 0) >= 0;
}

// A file under `renamed/` is outside the mounted layer, so the tree gets a copy.
Result<void> ensureStandIn(const std::string& dir, const protocol::ReleaseFile& content,
                           const std::string& path) {
  const auto size = static_cast<off_t>(content.size);
  const bool is_copy = !content.path.starts_with(kImageContent);
  if (struct stat info{}; ::lstat(path.c_str(), &info) == 0) {
    if (is_copy ? S_ISREG(info.st_mode) && sha256HexOfFile(path).value_or("") == content.sha256
                : isStandInFor(content, path))
      return {};
    // Remove the file first. If it were changed in place, a running container would read zeros.
    CCTL_CHECK(removeTree(path));
  }
  if (is_copy) {
    const std::string source = paths::join(dir, content.path);
    return exists(source) ? copyImageFile(source, path)
                          : Result<void>();  // verification reports it
  }
  CCTL_TRY(const Fd file, openFile(path, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW, 0644));
  if (::fsetxattr(file.get(), kMetacopyAttribute, "", 0, 0) != 0 ||
      ::ftruncate(file.get(), size) != 0)
    return failErrno(errno, path);
  return {};
}

// It sets the mode after the owner, because chown(2) clears set-ID bits.
Result<void> createStandIn(TreeCursor& tree, const ImageEntry& entry, uint64_t size) {
  const auto [dir, name] = tree.at(entry.path);
  const Fd file(::openat(dir, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, entry.mode & 0777));
  const int fd = file.get();
  const std::array<timespec, 2> times{{{entry.modified, 0}, {entry.modified, 0}}};
  struct stat info{};
  if (!file || ::fsetxattr(fd, kMetacopyAttribute, "", 0, 0) != 0 ||
      ::ftruncate(fd, static_cast<off_t>(size)) != 0 || ::fstat(fd, &info) != 0 ||
      ((info.st_uid != entry.uid || info.st_gid != entry.gid) &&
       ::fchown(fd, entry.uid, entry.gid) != 0) ||
      ((info.st_mode & 07777) != entry.mode && ::fchmod(fd, entry.mode) != 0) ||
      ::futimens(fd, times.data()) != 0)
    return failErrno(errno, "cannot create the image's /" + entry.path);
  return {};
}

Result<void> removeExtraContent(const ReleaseManifest& release, const std::string& dir,
                                const ImageEntry& directory) {
  const std::string prefix =
      std::string(kImageContent) + directory.path + (directory.path.empty() ? "" : "/");
  const auto first = release.lowerBound(prefix);
  // An uploaded release could have a link in its place.
  if (first == release.files.end() || !first->path.starts_with(prefix)) return {};
  for (const std::string& name :
       listDir(paths::join(dir, prefix)).value_or(std::vector<std::string>()))
    if (const std::string path = prefix + name;
        release.find(path) == nullptr && !release.hasDirectory(path))
      CCTL_CHECK(removeTree(paths::join(dir, path)));
  return {};
}

// The copies are on the disk before the first of them replaces a file.
Result<void> unshareContent(const ReleaseManifest& release, const std::string& dir) {
  const std::string scratch = paths::join(dir, paths::kImageAttributes);
  CCTL_CHECK(removeTree(scratch));
  std::vector<std::string> shared;
  for (const protocol::ReleaseFile& file : release.files) {
    std::string path = paths::join(dir, file.path);
    struct stat info{};
    if (::lstat(path.c_str(), &info) != 0 || !S_ISREG(info.st_mode) || info.st_nlink == 1) continue;
    CCTL_CHECK(makeDirs(scratch));
    CCTL_CHECK(copyImageFile(path, paths::join(scratch, std::to_string(shared.size()))));
    shared.push_back(std::move(path));
  }
  if (shared.empty()) return {};
  CCTL_TRY(const Fd top, openFile(dir, O_RDONLY | O_DIRECTORY));
  if (::syncfs(top.get()) != 0) return failErrno(errno, dir);
  for (size_t i = 0; i < shared.size(); ++i)
    if (::rename(paths::join(scratch, std::to_string(i)).c_str(), shared[i].c_str()) != 0)
      return failErrno(errno, shared[i]);
  return removeTree(scratch);
}

}  // namespace cctl::shim

#include "shim/container/previous_assets.h"

#include <fcntl.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/image_layout.h"
#include "shim/container/layout.h"

namespace cctl::shim {
namespace {

// Sprockets loads whichever of its manifests sorts first.
bool isAssetBelow(const ImageEntry& entry, const std::string& prefix) {
  return entry.kind == ImageEntry::Kind::kFile && entry.path.starts_with(prefix) &&
         !entry.path.contains("/.sprockets-manifest-");
}

class AssetCopier {
 public:
  AssetCopier(const std::string& release, const std::vector<ImageEntry>& entries)
      : release_(release), entries_(entries) {}

  Result<void> copyIfMissing(const ImageEntry& file) const {
    CCTL_TRY(const Fd dir, openDirectory(parentOf(file)));
    if (!dir) return {};
    const Fd copy(::openat(dir.get(), nameOf(file), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    if (!copy && errno == EEXIST) return {};
    if (!copy) return failErrno(errno, file.path);
    Result<void> filled =
        copyContent(file, copy).and_then([&] { return setAttributes(file, copy, dir); });
    if (!filled) ::unlinkat(dir.get(), nameOf(file), 0);
    return filled;
  }

 private:
  static const char* nameOf(const ImageEntry& entry) {
    return entry.path.c_str() + (entry.path.rfind('/') + 1);
  }
  const ImageEntry& parentOf(const ImageEntry& entry) const {
    return *findImageEntry(entries_, imageParentOf(entry.path));
  }

  // Creates it if it is missing. No descriptor if the new image has a link or a file on the way.
  Result<Fd> openDirectory(const ImageEntry& entry) const {
    if (entry.path.empty()) return openFile(layout::kRootfs, O_RDONLY | O_DIRECTORY);
    CCTL_TRY(const Fd parent, openDirectory(parentOf(entry)));
    if (!parent) return Fd();
    const bool is_new = ::mkdirat(parent.get(), nameOf(entry), 0700) == 0;
    Fd dir(::openat(parent.get(), nameOf(entry), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (!dir && errno != ENOTDIR && errno != ELOOP) return failErrno(errno, entry.path);
    if (is_new) CCTL_CHECK(setAttributes(entry, dir, parent));
    return dir;
  }

  // The content of an image that shares no files has moved into its tree.
  Result<void> copyContent(const ImageEntry& file, const Fd& copy) const {
    constexpr size_t kChunk = 1U << 30U;
    std::string path = paths::join(release_, imageContentPath(file));
    if (!exists(path)) path = paths::join(paths::join(release_, paths::kImageRoot), file.path);
    CCTL_TRY(const Fd source, openFile(path, O_RDONLY | O_NOFOLLOW));
    for (;;) {
      const ssize_t sent = ::sendfile(copy.get(), source.get(), nullptr, kChunk);
      if (sent == 0) return {};
      if (sent < 0) return failErrno(errno, file.path);
    }
  }

  // What belonged to its directory's owner still does, because `user: auto` changes that ID.
  Result<void> setAttributes(const ImageEntry& entry, const Fd& made, const Fd& dir) const {
    const ImageEntry& parent = parentOf(entry);
    const std::array<timespec, 2> times{{{entry.modified, 0}, {entry.modified, 0}}};
    struct stat now{};
    if (::fstat(dir.get(), &now) != 0 ||
        ::fchown(made.get(), entry.uid == parent.uid ? now.st_uid : entry.uid,
                 entry.gid == parent.gid ? now.st_gid : entry.gid) != 0 ||
        ::fchmod(made.get(), entry.mode & 0777U) != 0 || ::futimens(made.get(), times.data()) != 0)
      return failErrno(errno, entry.path);
    return {};
  }

  const std::string& release_;
  const std::vector<ImageEntry>& entries_;
};

}  // namespace

Result<void> addPreviousAssets(const ContainerOrder& order) {
  if (order.assets_release.empty() || order.assets.empty()) return {};
  CCTL_TRY(const std::vector<ImageEntry> entries,
           readFile(paths::join(order.assets_release, kImageTable), kMaxImageTable)
               .and_then(parseImageTable));
  const std::string dir = order.assets.substr(1);
  if (const ImageEntry* top = findImageEntry(entries, dir);
      top == nullptr || top->kind != ImageEntry::Kind::kDirectory)
    return fail(Code::kNotFound, "its image has no directory {}", order.assets);
  const AssetCopier copier(order.assets_release, entries);
  const std::string prefix = dir + "/";
  Result<void> result;
  for (const ImageEntry& entry : entries)
    if (isAssetBelow(entry, prefix))
      if (Result<void> copied = copier.copyIfMissing(entry); !copied) result = std::move(copied);
  return result;
}

}  // namespace cctl::shim

#include "shim/releases/image_root.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <climits>
#include <cstdio>
#include <utility>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/image_layout.h"
#include "shim/data/entries.h"
#include "shim/image/image_mount.h"
#include "shim/releases/image_content.h"
#include "shim/releases/inode_room.h"

namespace cctl::shim {
namespace {

using EntryKind = ImageEntry::Kind;

constexpr char kCapabilityAttribute[] = "security.capability";

Result<std::string> readVerified(const ReleaseManifest& release, const std::string& dir,
                                 std::string_view path, size_t most) {
  if (const protocol::ReleaseFile* file = release.find(path); file != nullptr && file->link.empty())
    if (auto text = readFile(paths::join(dir, path), most);
        text && sha256Hex(*text) == file->sha256)
      return text;
  return fail(Code::kCorrupt,
              "{0} {1} is not what was installed: {2} is damaged; 'clusterctl deploy {0} {1}' "
              "installs it anew",
              release.service, release.version, path);
}

std::string linkTargetAt(const std::string& path) {
  std::string target(PATH_MAX, '\0');
  const ssize_t size = ::readlink(path.c_str(), target.data(), target.size());
  return target.substr(0, size < 0 ? 0 : static_cast<size_t>(size));
}

// Gives a file the owner, mode and attributes of its entry. It changes only what differs, because
// each call updates the ctime that verification watches. The owner comes first, because chown(2)
// clears set-ID bits and capabilities.
bool applyAttributes(const ImageEntry& entry, const char* path) {
  struct stat info{};
  if (::lstat(path, &info) != 0) return errno == ENOENT;
  const bool has_owner = info.st_uid == entry.uid && info.st_gid == entry.gid;
  if (!has_owner && ::lchown(path, entry.uid, entry.gid) != 0) return false;
  if (!S_ISLNK(info.st_mode) && (!has_owner || (info.st_mode & 07777) != entry.mode) &&
      ::chmod(path, entry.mode) != 0)
    return false;
  if (const std::string& value = entry.capabilities;
      !value.empty() && ::lgetxattr(path, kCapabilityAttribute, nullptr, 0) < 0 &&
      ::lsetxattr(path, kCapabilityAttribute, value.data(), value.size(), 0) != 0 &&
      errno != ENOTSUP)
    return false;
  const std::array<timespec, 2> times{{{entry.modified, 0}, {entry.modified, 0}}};
  return info.st_mtim.tv_sec == entry.modified ||
         ::utimensat(AT_FDCWD, path, times.data(), AT_SYMLINK_NOFOLLOW) == 0;
}

Result<void> ensureExtendedAttribute(const std::string& path, const char* name,
                                     const std::string& value) {
  if (::lgetxattr(path.c_str(), name, nullptr, 0) < 0 &&
      ::lsetxattr(path.c_str(), name, value.data(), value.size(), 0) != 0)
    return failErrno(errno, path);
  return {};
}

class RootBuilder {
 public:
  RootBuilder(const ReleaseManifest& release, const std::string& dir,
              const std::vector<ImageEntry>& entries, bool is_separate)
      : release_(release),
        dir_(dir),
        entries_(entries),
        is_separate_(is_separate),
        root_(paths::join(dir, is_separate ? paths::kImageAttributes : paths::kImageRoot)) {}

  // Parents come first, so each is a real directory before anything is done below it.
  Result<void> run() const {
    const bool is_new = is_separate_ && entriesAt(root_, 1).empty();
    if (is_new) CCTL_CHECK(checkInodeRoom(dir_, release_, entries_.size(), InodeUse::kStart));
    TreeCursor cursor(root_);
    std::vector<const ImageEntry*> without_attributes;
    for (const ImageEntry& entry : entries_) {
      if (const protocol::ReleaseFile* content = is_new ? contentOfPlainFile(entry) : nullptr) {
        CCTL_CHECK(createStandIn(cursor, entry, content->size));
        continue;
      }
      CCTL_CHECK(entry.kind == EntryKind::kFile ? ensureFile(entry) : ensureOther(entry));
      without_attributes.push_back(&entry);
    }
    for (const ImageEntry* entry : without_attributes)
      if (!applyAttributes(*entry, pathOf(*entry).c_str())) return failErrno(errno, pathOf(*entry));
    if (!is_separate_) return removeOriginals();
    for (const ImageEntry& entry : entries_)
      if (entry.kind == EntryKind::kDirectory)
        CCTL_CHECK(removeExtraContent(release_, dir_, entry));
    return ensureExtendedAttribute(root_, kBuiltAttribute, "");
  }

 private:
  // Removes each file's first name once the tree has a link to it, because some programs, such as
  // cron, ignore a file with two links. The tree's links must be on the disk first. A file under
  // `renamed/` stays, because only the table knows its place in the tree.
  Result<void> removeOriginals() const {
    bool is_synced = false;
    for (const ImageEntry& entry : entries_) {
      if (entry.kind != EntryKind::kFile || !entry.target.empty()) continue;
      const std::string content = imageContentPath(entry);
      const std::string original = paths::join(dir_, content);
      if (!content.starts_with(kImageContent) || !exists(original)) continue;
      if (!std::exchange(is_synced, true)) {
        CCTL_TRY(const Fd top, openFile(dir_, O_RDONLY | O_DIRECTORY));
        if (::syncfs(top.get()) != 0) return failErrno(errno, dir_);
      }
      if (::unlink(original.c_str()) != 0) return failErrno(errno, original);
    }
    return {};
  }

  std::string pathOf(const ImageEntry& entry) const {
    return entry.path.empty() ? root_ : paths::join(root_, entry.path);
  }

  // The content of an entry that createStandIn() can create completely. Otherwise null.
  const protocol::ReleaseFile* contentOfPlainFile(const ImageEntry& entry) const {
    if (entry.kind != EntryKind::kFile || !entry.target.empty() || !entry.capabilities.empty())
      return nullptr;
    const protocol::ReleaseFile* content = release_.find(std::string(kImageContent) + entry.path);
    return content != nullptr && content->link.empty() ? content : nullptr;
  }

  Result<void> ensureFile(const ImageEntry& entry) const {
    const protocol::ReleaseFile* content = release_.find(imageContentPath(entry));
    if (content == nullptr || !content->link.empty())
      return fail(Code::kCorrupt, "the image's table names a file that its release lacks");
    if (!is_separate_) return ensureLink(entry, release_.locate(dir_, content->path));
    if (entry.target.empty()) return ensureStandIn(dir_, *content, pathOf(entry));
    const ImageEntry* first = findImageEntry(entries_, entry.target);
    if (first == nullptr || first >= &entry || first->kind != EntryKind::kFile ||
        !first->target.empty())
      return fail(Code::kCorrupt, "the image's table has a hard link to no file");
    // Of a file's hard links, only the first has content in the release.
    if (content->path.starts_with(kImageContent))
      CCTL_CHECK(ensureExtendedAttribute(pathOf(*first), kRedirectAttribute, "/" + first->path));
    return ensureLink(entry, pathOf(*first));
  }

  Result<void> ensureLink(const ImageEntry& entry, const std::string& source) const {
    const std::string path = pathOf(entry);
    struct stat original{};
    struct stat linked{};
    if (::lstat(source.c_str(), &original) != 0) return {};  // the verification reports that
    if (::lstat(path.c_str(), &linked) == 0) {
      if (linked.st_ino == original.st_ino) return {};
      if (S_ISREG(linked.st_mode)) return replaceLink(entry, source);
      CCTL_CHECK(removeTree(path));
    }
    if (::link(source.c_str(), path.c_str()) != 0) return failErrno(errno, path);
    return {};
  }

  // Replaces a hard link atomically, because a running container would cache that the file was
  // missing.
  Result<void> replaceLink(const ImageEntry& entry, const std::string& source) const {
    const std::string fresh = paths::join(root_, ".clusterctl-new");
    if (::link(source.c_str(), fresh.c_str()) != 0 || !applyAttributes(entry, fresh.c_str()) ||
        ::rename(fresh.c_str(), pathOf(entry).c_str()) != 0)
      return failErrno(errno, pathOf(entry));
    return {};
  }

  Result<void> ensureOther(const ImageEntry& entry) const {
    const std::string path = pathOf(entry);
    if (struct stat info{}; ::lstat(path.c_str(), &info) == 0) {
      if (entry.kind == EntryKind::kDirectory && S_ISDIR(info.st_mode)) return removeExtras(entry);
      if (entry.kind == EntryKind::kFifo && S_ISFIFO(info.st_mode)) return {};
      if (entry.kind == EntryKind::kSymlink && linkTargetAt(path) == entry.target) return {};
      CCTL_CHECK(removeTree(path));
    }
    const int made = entry.kind == EntryKind::kDirectory ? ::mkdir(path.c_str(), 0755)
                     : entry.kind == EntryKind::kFifo
                         ? ::mkfifo(path.c_str(), 0600)
                         : ::symlink(entry.target.c_str(), path.c_str());
    if (made != 0) return failErrno(errno, path);
    return {};
  }

  Result<void> removeExtras(const ImageEntry& dir) const {
    CCTL_TRY(const std::vector<std::string> names, listDir(pathOf(dir)));
    for (const std::string& name : names)
      if (findImageEntry(entries_, dir.path.empty() ? name : paths::join(dir.path, name)) ==
          nullptr)
        CCTL_CHECK(removeTree(paths::join(pathOf(dir), name)));
    return {};
  }

  const ReleaseManifest& release_;
  const std::string& dir_;
  const std::vector<ImageEntry>& entries_;
  const bool is_separate_;  // the tree has only attributes
  const std::string root_;
};

// Decides whether the tree has only attributes. A tree that exists keeps its kind, because
// containers may use it.
Result<bool> prepareForSeparateTree(const ReleaseManifest& release, const std::string& dir) {
  for (const std::string_view name : {paths::kImageRoot, paths::kImageAttributes})
    if (release.find(name) != nullptr || release.hasDirectory(std::string(name)))
      return fail(Code::kRefused, "the release of an image cannot have the path {}", name);
  const std::string tree = imageTreeOf(dir);
  if (tree.ends_with(paths::kImageRoot)) return false;
  if (hasBuiltAttribute(tree)) return true;
  if (release.share && release.hasDirectory("content") &&
      canSeparateAttributes(paths::join(tree, ".clusterctl-trial")))
    return true;
  CCTL_CHECK(unshareContent(release, dir));
  return false;
}

}  // namespace

Result<ImageConfig> readInstalledConfig(const ReleaseManifest& release, const std::string& dir) {
  if (release.find(kOwnArchitecture.config) == nullptr)
    return fail(Code::kRefused, "{} {} is not an image for {}", release.service, release.version,
                kOwnArchitecture.name);
  return readVerified(release, dir, kOwnArchitecture.config, kMaxImageConfig)
      .and_then(parseImageConfig);
}

Result<void> ensureImageRoot(const ReleaseManifest& release, const std::string& dir) {
  CCTL_TRY(const std::vector<ImageEntry> entries,
           readVerified(release, dir, kImageTable, kMaxImageTable).and_then(parseImageTable));
  CCTL_TRY(const Fd top, openFile(dir, O_RDONLY | O_DIRECTORY));
  // Close the directory to the host's users. They must not reach set-ID programs, or files that
  // happen to have their uid.
  struct stat info{};
  if (::flock(top.get(), LOCK_EX) != 0 || ::fstat(top.get(), &info) != 0 ||
      ((info.st_mode & 077) != 0 && ::fchmod(top.get(), 0500) != 0))
    return failErrno(errno, dir);
  CCTL_TRY(const bool is_separate, prepareForSeparateTree(release, dir));
  return RootBuilder(release, dir, entries, is_separate).run();
}

bool hasImageRoot(const std::string& dir) {
  const std::string tree = imageTreeOf(dir);
  return tree.ends_with(paths::kImageRoot) || hasBuiltAttribute(tree);
}

}  // namespace cctl::shim

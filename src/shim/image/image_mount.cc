#include "shim/image/image_mount.h"

#include <sched.h>
#include <sys/mount.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"
#include "model/core/image_layout.h"
#include "shim/os/blocking_children.h"

namespace cctl::shim {
namespace {

bool readsThroughAttributes(const std::string& scratch) {
  constexpr char kFile[] = ".attributes/file";
  return makeDirs(scratch) && ::chdir(scratch.c_str()) == 0 && makeDirs(".attributes") &&
         makeDirs("content") && replaceFile("content/file", "1", 0444, Sync::kNo) &&
         replaceFile(kFile, "0", 0444, Sync::kNo) &&
         ::setxattr(kFile, kMetacopyAttribute, "", 0, 0) == 0 && revealImageContent(".") &&
         readFile(kFile).value_or("") == "1";
}

}  // namespace

std::string imageTreeOf(const std::string& dir) {
  const std::string root = paths::join(dir, paths::kImageRoot);
  return exists(root) ? root : paths::join(dir, paths::kImageAttributes);
}

bool hasBuiltAttribute(const std::string& tree) {
  return ::getxattr(tree.c_str(), kBuiltAttribute, nullptr, 0) >= 0;
}

Result<std::string> lowerLayersOf(const std::string& tree) {
  if (!tree.ends_with(paths::kImageAttributes)) return "lowerdir=image";
  if (hasBuiltAttribute(tree)) return "lowerdir=image:image/../content,metacopy=on";
  return fail(Code::kCorrupt,
              "{} has lost its extended attributes; 'clusterctl restart' repairs it", tree);
}

std::vector<std::string> filesWithLongPaths(const std::string& tree) {
  static constexpr size_t kLongPath = 255;
  const auto is_long = [](std::string_view text) { return text.size() >= kLongPath; };
  std::vector<std::string> found;
  if (!tree.ends_with(paths::kImageAttributes)) return found;
  const std::string table = readFile(tree + "/../" + kImageTable, kMaxImageTable).value_or("");
  // Scan the table's text first, because parsing it would delay each restart.
  if (std::ranges::none_of(splitAt(table, "\n"), is_long)) return found;
  for (const ImageEntry& entry : parseImageTable(table).value_or(std::vector<ImageEntry>()))
    if (entry.kind == ImageEntry::Kind::kFile && is_long(entry.path)) found.push_back(entry.path);
  return found;
}

Result<void> revealImageContent(const std::string& dir) {
  if (imageTreeOf(dir).ends_with(paths::kImageRoot)) return {};
  if (::unshare(CLONE_NEWNS) != 0 ||
      ::mount(nullptr, "/", nullptr, MS_REC | MS_SLAVE, nullptr) != 0 ||
      ::chdir(dir.c_str()) != 0 ||
      ::mount("overlay", ".attributes", "overlay", MS_RDONLY | MS_NODEV | MS_NOSUID,
              "lowerdir=.attributes:content,metacopy=on") != 0)
    return failErrno(errno, "cannot mount the image in " + dir);
  return {};
}

bool canSeparateAttributes(const std::string& scratch) {
  const bool works = succeedsInChild([&] { return readsThroughAttributes(scratch); });
  return removeTree(scratch) && works;
}

}  // namespace cctl::shim

#include "release/image/layer_merge.h"

#include <algorithm>
#include <climits>

#include "base/split.h"
#include "model/core/utf8.h"

namespace cctl::release {
namespace {

using Kind = ImageEntry::Kind;

constexpr std::string_view kWhiteout = ".wh.";
constexpr std::string_view kOpaque = ".wh..wh..opq";
constexpr int kMostLinksInPath = 40;
constexpr size_t kMostTextBytes = kMaxImageTable / 4;  // escaping can triple them

std::string childPath(std::string_view parent, std::string_view name) {
  return parent.empty() ? std::string(name) : std::string(parent).append("/").append(name);
}

// The last name comes first.
void pushNames(std::string_view path, std::vector<std::string_view>& stack) {
  const std::vector<std::string_view> names = splitAt(path, "/");
  std::copy_if(names.rbegin(), names.rend(), std::back_inserter(stack),
               [](std::string_view name) { return !name.empty() && name != "."; });
}

Kind imageKindOf(ArchiveEntry::Kind kind) {
  if (kind == ArchiveEntry::Kind::kDirectory) return Kind::kDirectory;
  if (kind == ArchiveEntry::Kind::kSymlink) return Kind::kSymlink;
  return kind == ArchiveEntry::Kind::kFifo ? Kind::kFifo : Kind::kFile;
}

}  // namespace

LayerMerge::LayerMerge() { put("", &inodes_.emplace_back()); }

Result<void> LayerMerge::add(const ArchiveEntry& entry, size_t content) {
  if (const auto applied = apply(entry, content); !applied)
    return fail(Code::kBadInput, "its entry \"{}\" {}", printable(entry.name),
                applied.error().message);
  if (std::max(names_.size(), inodes_.size()) > kMaxImageEntries || text_bytes_ > kMostTextBytes)
    return fail(Code::kBadInput, "an image may have {} entries, with {} bytes of names",
                kMaxImageEntries, kMostTextBytes);
  return {};
}

// A whiteout hides only what lower layers have, wherever it stands in its own layer.
Result<void> LayerMerge::apply(const ArchiveEntry& entry, size_t content) {
  CCTL_TRY(const std::string path, resolveParents(entry.name));
  const std::string name = path.substr(path.rfind('/') + 1);
  const std::string parent(imageParentOf(path));
  if (name == kOpaque) {
    removeBelow(parent, layer_);
    return {};
  }
  if (name.starts_with(kWhiteout)) {
    if (name == kWhiteout) return fail(Code::kBadInput, "is a whiteout without a name");
    const auto hidden = names_.find(childPath(parent, name.substr(kWhiteout.size())));
    if (hidden == names_.end()) return {};
    removeBelow(hidden->first, layer_);
    if (hidden->second.layer < layer_) names_.erase(hidden);
    return {};
  }
  CCTL_TRY(const Inode* inode, inodeFor(entry, content));
  CCTL_CHECK(makeParents(path));
  if (inode->attributes.kind != Kind::kDirectory) {
    if (path.empty()) return fail(Code::kBadInput, "replaces the root directory");
    removeBelow(path, INT_MAX);
  }
  put(path, inode);
  return {};
}

// Follows links as the kernel would if the image were the root.
Result<std::string> LayerMerge::resolveParents(std::string_view name) const {
  std::vector<std::string_view> ahead;
  pushNames(name, ahead);
  if (std::ranges::count(ahead, std::string_view("..")) > 0)
    return fail(Code::kBadInput, "has a path with \"..\"");
  std::string path;
  // Usually the parent is a known directory, and then no link leads to it.
  if (const auto parent = names_.find(std::string(imageParentOf(name)));
      parent != names_.end() && parent->second.inode->attributes.kind == Kind::kDirectory &&
      !ahead.empty() && ahead.front() == name.substr(name.rfind('/') + 1)) {
    path = parent->first;
    ahead.resize(1);
  }
  for (int links = 0; !ahead.empty();) {
    const std::string_view next = ahead.back();
    ahead.pop_back();
    path = next == ".." ? std::string(imageParentOf(path)) : childPath(path, next);
    if (next.size() > NAME_MAX || path.size() > kMaxImagePath)
      return fail(Code::kBadInput, "has a path that is too long");
    const auto found = names_.find(path);
    if (ahead.empty() || found == names_.end()) continue;
    const ImageEntry& link = found->second.inode->attributes;
    if (link.kind != Kind::kSymlink) continue;
    if (++links > kMostLinksInPath) return fail(Code::kBadInput, "lies behind a loop of links");
    path.resize(link.target.starts_with('/') ? 0 : imageParentOf(path).size());
    pushNames(link.target, ahead);
  }
  return path;
}

Result<const LayerMerge::Inode*> LayerMerge::inodeFor(const ArchiveEntry& entry, size_t content) {
  if (entry.kind == ArchiveEntry::Kind::kHardLink) {
    CCTL_TRY(const std::string target, resolveParents(entry.target));
    const auto found = names_.find(target);
    if (found == names_.end() || found->second.inode->attributes.kind == Kind::kDirectory)
      return fail(Code::kBadInput, "is a hard link to no file of the image");
    return found->second.inode;
  }
  const Kind kind = imageKindOf(entry.kind);
  if (std::max(entry.user.number, entry.group.number) >= UINT32_MAX)
    return fail(Code::kBadInput, "has an invalid owner");
  if (kind == Kind::kSymlink && (entry.target.empty() || entry.target.size() >= PATH_MAX))
    return fail(Code::kBadInput, "is a link with an invalid target");
  inodes_.push_back({.attributes = {.kind = kind,
                                    .mode = kind == Kind::kSymlink ? 0777 : entry.mode & 07777,
                                    .uid = static_cast<uint32_t>(entry.user.number),
                                    .gid = static_cast<uint32_t>(entry.group.number),
                                    .modified = entry.modified,
                                    .target = entry.target,
                                    .capabilities = kind == Kind::kFile ? entry.capabilities : ""},
                     .content = content,
                     .is_device = entry.kind == ArchiveEntry::Kind::kOther});
  return &inodes_.back();
}

Result<void> LayerMerge::makeParents(const std::string& path) {
  if (const auto parent = names_.find(std::string(imageParentOf(path)));
      parent != names_.end() && parent->second.layer == layer_ &&
      parent->second.inode->attributes.kind == Kind::kDirectory)
    return {};
  for (size_t at = path.find('/'); at != std::string::npos; at = path.find('/', at + 1)) {
    const auto found = names_.find(path.substr(0, at));
    if (found == names_.end())
      put(path.substr(0, at), &inodes_.front());
    else if (found->second.inode->attributes.kind == Kind::kDirectory)
      found->second.layer = layer_;
    else
      return fail(Code::kBadInput, "lies below a file");
  }
  return {};
}

void LayerMerge::put(const std::string& path, const Inode* inode) {
  names_[path] = {inode, layer_};
  text_bytes_ +=
      path.size() + inode->attributes.target.size() + inode->attributes.capabilities.size();
}

void LayerMerge::removeBelow(const std::string& path, int before_layer) {
  const std::string prefix = childPath(path, "");
  for (auto it = names_.upper_bound(prefix); it != names_.end() && it->first.starts_with(prefix);)
    it = it->second.layer < before_layer ? names_.erase(it) : std::next(it);
}

MergedImage LayerMerge::finish() const {
  MergedImage image;
  image.entries.reserve(names_.size());
  for (const auto& [path, name] : names_) {
    if (name.inode->is_device) continue;
    ImageEntry entry = name.inode->attributes;
    entry.path = path;
    if (entry.kind == Kind::kFile) {
      const auto [first, is_new] =
          image.contents.emplace(name.inode->content, image.entries.size());
      if (!is_new) entry.target = image.entries[first->second].path;
    }
    image.entries.push_back(std::move(entry));
  }
  return image;
}

}  // namespace cctl::release

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdlib>
#include <deque>
#include <set>

#include "model/core/host_paths.h"
#include "model/core/utf8.h"
#include "shim/data/archive.h"
#include "shim/data/entries.h"
#include "shim/os/file_time.h"

namespace cctl::shim {
namespace {

constexpr size_t kMostLinksNamed = 3;
constexpr uint64_t kDiskBlock = 4096;

// The part of a path that does not exist is taken as it is written.
std::string resolvedPath(const std::string& path) {
  std::string real(PATH_MAX, '\0');
  if (::realpath(path.c_str(), real.data()) != nullptr) return real.substr(0, real.find('\0'));
  const size_t slash = path.rfind('/');
  if (slash == 0 || slash == std::string::npos) return path;
  std::string parent = resolvedPath(path.substr(0, slash));
  const std::string name = path.substr(slash + 1);
  if (name == "..") return parent.substr(0, parent.rfind('/'));
  return name.empty() || name == "." ? parent : paths::join(parent, name);
}

// `entry` is relative to `top`.
void noteIfOutside(const std::string& top, const std::string& entry, protocol::DataInfo& found) {
  const std::string path = paths::join(top, entry);
  std::string target(PATH_MAX, '\0');
  const ssize_t length = ::readlink(path.c_str(), target.data(), target.size());
  if (length <= 0 || found.outside_links.size() == kMostLinksNamed) return;
  target.resize(static_cast<size_t>(length));
  const std::string end = resolvedPath(
      target.starts_with('/') ? target : paths::join(path.substr(0, path.rfind('/')), target));
  if (!(end + '/').starts_with(resolvedPath(top) + '/'))
    found.outside_links.push_back(printable(entry) + " -> " + printable(target));
}

// A copy keeps holes.
uint64_t spaceOf(const struct stat& info) {
  if (S_ISDIR(info.st_mode)) return kDiskBlock;
  const auto size = static_cast<uint64_t>(info.st_size);
  return std::min((size + kDiskBlock - 1) / kDiskBlock * kDiskBlock,
                  static_cast<uint64_t>(info.st_blocks) * 512);
}

}  // namespace

Result<protocol::DataInfo> inspectTree(const std::string& dir, size_t max_entries) {
  protocol::DataInfo found;
  size_t left = max_entries;
  std::set<std::pair<dev_t, ino_t>> linked;
  for (std::deque<std::string> pending{""}; !pending.empty(); pending.pop_front()) {
    const std::string& prefix = pending.front();
    const std::string path = prefix.empty() ? dir : paths::join(dir, prefix);
    const Fd opened(::open(path.c_str(), kOpenEntry | O_DIRECTORY));
    if (!opened && errno == ENOENT) continue;
    if (!opened) return failErrno(errno, path);
    CCTL_TRY(const auto names, entriesOf(opened, path, std::max(left, left + 1)));
    for (const std::string& name : names) {
      found.empty = false;
      found.partial = left == 0;
      if (found.partial) return found;
      --left;
      struct stat info{};
      if (::fstatat(opened.get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0) continue;
      const std::string entry = prefix.empty() ? name : paths::join(prefix, name);
      const WallTime modified = wallTimeOf(info.st_mtim);
      found.written_at = std::max(found.written_at.value_or(modified), modified);
      if (S_ISDIR(info.st_mode))
        pending.push_back(entry);
      else if (info.st_nlink > 1 && !linked.emplace(info.st_dev, info.st_ino).second)
        continue;
      found.space += spaceOf(info);
      if (S_ISREG(info.st_mode)) found.bytes += static_cast<uint64_t>(info.st_size);
      if (S_ISLNK(info.st_mode)) noteIfOutside(dir, entry, found);
      if (S_ISCHR(info.st_mode) || S_ISBLK(info.st_mode))
        found.unreadable = printable(entry) + " is a device file; remove it";
    }
  }
  return found;
}

}  // namespace cctl::shim

#include "shim/container/layer_scan.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "base/append.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/utf8.h"
#include "shim/container/layer_note.h"
#include "shim/container/processes.h"
#include "shim/data/entries.h"

namespace cctl::shim {
namespace {

constexpr int kDeepestDatabase = 64;
constexpr off_t kSmallestPage = 512;

WallTime writtenAt(const struct stat& info) {
  return WallTime(Millis(info.st_mtim.tv_sec * 1'000 + info.st_mtim.tv_nsec / 1'000'000));
}

bool hasSqliteHeader(const Fd& dir, const std::string& name) {
  constexpr auto kHeader = std::to_array("SQLite format 3");
  std::array<char, kHeader.size()> start{};
  const Fd file(::openat(dir.get(), name.c_str(), kOpenEntry | O_NOCTTY));
  return ::pread(file.get(), start.data(), start.size(), 0) > 0 && start == kHeader;
}

FoundDatabase measureDatabase(const Fd& dir, const std::string& name, std::string path) {
  FoundDatabase found{std::move(path)};
  for (const char* suffix : kDatabaseSuffixes)
    if (struct stat info{};
        ::fstatat(dir.get(), (name + suffix).c_str(), &info, AT_SYMLINK_NOFOLLOW) == 0 &&
        S_ISREG(info.st_mode) && info.st_size > 0) {
      found.bytes += static_cast<uint64_t>(info.st_size);
      found.written = std::max(found.written, writtenAt(info));
    }
  return found;
}

void addDatabases(const Fd& dir, const std::string& path, int depth, FoundDatabases& found) {
  for (const std::string& name : entriesOf(dir, path).value_or(std::vector<std::string>())) {
    struct stat info {};
    if (::fstatat(dir.get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0) continue;
    const std::string inside = fmt::format("{}/{}", path, name);
    if (S_ISREG(info.st_mode) && info.st_size >= kSmallestPage &&
        info.st_size % kSmallestPage == 0 && hasSqliteHeader(dir, name))
      found.push_back(measureDatabase(dir, name, inside));
    if (!S_ISDIR(info.st_mode) || depth == kDeepestDatabase) continue;
    if (const Fd below(::openat(dir.get(), name.c_str(), kOpenEntry | O_DIRECTORY)); below)
      addDatabases(below, inside, depth + 1, found);
  }
}

}  // namespace

FoundDatabases findDatabases(const std::string& layer, const std::string& image) {
  FoundDatabases found;
  if (const auto top = openFile(layer, kOpenEntry | O_DIRECTORY)) addDatabases(*top, "", 0, found);
  // Opening a file of the image for writing copies it up, with its time.
  std::erase_if(found, [&](const FoundDatabase& one) {
    struct stat info {};
    return !image.empty() && ::lstat((image + one.path).c_str(), &info) == 0 &&
           writtenAt(info) == one.written;
  });
  return found;
}

FoundDatabases databasesOfContainer(const std::string& dir) {
  return findDatabases(dir + "/upper", dir + "/image");
}

protocol::LayerDatabases describeDatabases(const FoundDatabases& found, const std::string& image) {
  constexpr size_t kMostNamed = 8;
  protocol::LayerDatabases all;
  for (const FoundDatabase& one : found) {
    if (all.size() == kMostNamed) break;
    const std::string dir = one.path.substr(0, one.path.rfind('/') + 1);
    const auto is_data = [&](const std::string& name) {
      return name.starts_with('.') ||
             std::ranges::count(found, dir + name, &FoundDatabase::path) > 0;
    };
    all.push_back({printable(one.path), !image.empty() && dir != "/" &&
                                            std::ranges::all_of(entriesAt(image + dir), is_data)});
  }
  return all;
}

std::vector<std::string> containerDirs(const std::string& root) {
  std::vector<std::string> dirs = entriesAt(paths::containersDir(root));
  for (std::string& one : dirs) one = paths::join(paths::containersDir(root), one);
  std::erase(dirs, paths::setAsideLayersDir(root));
  return dirs;
}

bool containerLives(const std::string& dir) { return holderLives(dir.substr(dir.rfind('/') + 1)); }

protocol::LayerDatabases liveDatabasesOf(const std::string& root, const std::string& instance) {
  protocol::LayerDatabases all;
  for (const std::string& dir : containerDirs(root))
    if (const auto note = readLayerNote(dir);
        note && note->owner == instance && containerLives(dir))
      appendTo(all, describeDatabases(databasesOfContainer(dir), dir + "/image"));
  return all;
}

}  // namespace cctl::shim

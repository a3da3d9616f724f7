#include "shim/container/layer_scan.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/lasting_paths.h"
#include "model/core/utf8.h"
#include "shim/container/layout.h"
#include "shim/container/processes.h"
#include "shim/data/entries.h"
#include "shim/os/file_time.h"

namespace cctl::shim {
namespace {

constexpr int kDeepestDatabase = 64;
constexpr uint64_t kSmallestPage = 512;

// Keeps the first error of the disk or the system. An entry may vanish or change its type, and a
// lack of permission shows wherever it matters.
void noteReadError(const std::string& path, Result<void>& outcome) {
  if (outcome && errno != ENOENT && errno != ENOTDIR && errno != ELOOP && errno != EACCES)
    outcome = failErrno(errno, "cannot read " + printable(path));
}

// nullopt unless the file has SQLite's header.
std::optional<uint64_t> freeBytesOfDatabase(const Fd& dir, const std::string& name,
                                            Result<void>& outcome) {
  constexpr auto kMagic = std::to_array("SQLite format 3");
  std::array<unsigned char, 40> header{};
  const Fd file(::openat(dir.get(), name.c_str(), kOpenEntry | O_NOCTTY));
  if (!file || ::pread(file.get(), header.data(), header.size(), 0) < 0)
    noteReadError(name, outcome);
  if (!std::equal(kMagic.begin(), kMagic.end(), header.begin())) return std::nullopt;
  uint64_t free_pages = 0;
  for (size_t i = 36; i < header.size(); ++i) free_pages = free_pages << 8 | header[i];
  const uint64_t page_size = uint64_t{header[16]} << 8 | uint64_t{header[17]} << 16;  // 1 is 64 KiB
  return free_pages * page_size;
}

FoundDatabase measureDatabase(const Fd& dir, const std::string& name, std::string path) {
  FoundDatabase found{std::move(path)};
  for (const char* suffix : kDatabaseSuffixes)
    if (struct stat info{};
        ::fstatat(dir.get(), (name + suffix).c_str(), &info, AT_SYMLINK_NOFOLLOW) == 0 &&
        S_ISREG(info.st_mode) && info.st_size > 0) {
      found.bytes += static_cast<uint64_t>(info.st_size);
      found.written = std::max(found.written, wallTimeOf(info.st_mtim));
    }
  return found;
}

// Calls `visit` with the directory, the name, the path and the size of each regular file.
template <typename Visit>
void walkLayer(const Fd& dir, const std::string& path, int depth, Result<void>& outcome,
               const Visit& visit) {
  const auto names = entriesOf(dir, path);
  if (!names && names.error().code != Code::kNotFound && outcome) outcome = fail(names.error());
  for (const std::string& name : names.value_or(std::vector<std::string>())) {
    const std::string inside = fmt::format("{}/{}", path, name);
    struct stat info{};
    if (::fstatat(dir.get(), name.c_str(), &info, AT_SYMLINK_NOFOLLOW) != 0)
      noteReadError(inside, outcome);
    if (S_ISREG(info.st_mode)) visit(dir, name, inside, static_cast<uint64_t>(info.st_size));
    if (!S_ISDIR(info.st_mode) || depth == kDeepestDatabase) continue;
    if (const Fd below(::openat(dir.get(), name.c_str(), kOpenEntry | O_DIRECTORY)); below)
      walkLayer(below, inside, depth + 1, outcome, visit);
    else
      noteReadError(inside, outcome);
  }
}

FoundDatabases scanForDatabases(const std::string& layer, Result<void>& outcome) {
  FoundDatabases found;
  const auto add = [&](const Fd& dir, const std::string& name, const std::string& path,
                       uint64_t size) {
    if (size == 0 || size % kSmallestPage != 0) return;
    const std::optional<uint64_t> free_bytes = freeBytesOfDatabase(dir, name, outcome);
    if (!free_bytes) return;
    FoundDatabase& one = found.emplace_back(measureDatabase(dir, name, path));
    one.unused_bytes = *free_bytes + one.bytes - std::min(size, one.bytes);
  };
  if (const Fd top(::open(layer.c_str(), kOpenEntry | O_DIRECTORY)); top)
    walkLayer(top, "", 0, outcome, add);
  else
    noteReadError(layer, outcome);
  return found;
}

}  // namespace

Result<FoundDatabases> findAllDatabases(const std::string& dir) {
  Result<void> outcome;
  FoundDatabases found = scanForDatabases(dir, outcome);
  CCTL_CHECK(outcome);
  return found;
}

FoundDatabases findDatabases(const std::string& layer, const std::string& image) {
  Result<void> ignored;
  FoundDatabases found = scanForDatabases(layer, ignored);
  // Opening a file of the image for writing copies it up, with its time.
  std::erase_if(found, [&](const FoundDatabase& one) {
    struct stat info{};
    return !image.empty() && ::lstat((image + one.path).c_str(), &info) == 0 &&
           wallTimeOf(info.st_mtim) == one.written;
  });
  return found;
}

FoundDatabases databasesOfContainer(const std::string& dir) {
  return findDatabases(dir + "/upper", paths::join(dir, layout::kImageLink));
}

std::map<std::string, uint64_t> filesOfLayer(const std::string& top) {
  std::map<std::string, uint64_t> files;
  Result<void> ignored;
  if (const auto dir = openFile(top, kOpenEntry | O_DIRECTORY))
    walkLayer(*dir, "", 0, ignored,
              [&](const Fd& /*dir*/, const std::string& /*name*/, const std::string& path,
                  uint64_t size) { files[path] = size; });
  return files;
}

bool hasOwnDirectory(const FoundDatabase& one, const FoundDatabases& all,
                     const std::string& image) {
  const std::string dir = one.path.substr(0, one.path.rfind('/') + 1);
  const auto is_data = [&](const std::string& name) {
    return name.starts_with('.') || std::ranges::count(all, dir + name, &FoundDatabase::path) > 0;
  };
  return !image.empty() && dir != "/" && std::ranges::all_of(entriesAt(image + dir), is_data);
}

protocol::LayerDatabases describeDatabases(const FoundDatabases& found, const std::string& image) {
  constexpr size_t kMostNamed = 8;
  protocol::LayerDatabases all;
  for (const bool is_cache : {false, true})  // so that caches cannot crowd out the others
    for (const FoundDatabase& one : found)
      if (all.size() < kMostNamed && isDispensablePath(one.path) == is_cache)
        all.push_back({printable(one.path), hasOwnDirectory(one, found, image)});
  return all;
}

std::vector<std::string> containerDirs(const std::string& root) {
  std::vector<std::string> dirs = entriesAt(paths::containersDir(root));
  for (std::string& one : dirs) one = paths::join(paths::containersDir(root), one);
  std::erase(dirs, paths::setAsideLayersDir(root));
  return dirs;
}

bool containerLives(const std::string& dir) { return holderLives(dir.substr(dir.rfind('/') + 1)); }

}  // namespace cctl::shim

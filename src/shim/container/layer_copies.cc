#include "shim/container/layer_copies.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <set>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/container/layer_files.h"
#include "shim/container/layer_scan.h"
#include "shim/container/layout.h"
#include "shim/data/entries.h"
#include "shim/decide/layer_bounds.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

// Removes all but the regular files and the directories of `kept`. That needs no room, so it also
// frees a full disk.
Result<void> keepOnlyFiles(const Fd& dir, const std::string& path,
                           const std::set<std::string>& kept) {
  const std::string here = fmt::format("/proc/self/fd/{}/", dir.get());
  CCTL_TRY(const auto names, listDir(here));
  for (const std::string& name : names) {
    const std::string inside = fmt::format("{}/{}", path, name);
    const auto next = kept.lower_bound(inside + "/");
    struct stat info{};
    if (::lstat((here + name).c_str(), &info) != 0) return failErrno(errno, inside);
    if (S_ISDIR(info.st_mode) && kept.contains(inside)) continue;
    if (S_ISDIR(info.st_mode) && next != kept.end() && isBelow(*next, inside)) {
      CCTL_TRY(const Fd below, openFile(here + name, kOpenEntry | O_DIRECTORY));
      CCTL_CHECK(keepOnlyFiles(below, inside, kept));
    } else if (S_ISREG(info.st_mode) && kept.contains(inside)) {
      // The layer was mounted as volatile, so the program's own syncs had no effect.
      CCTL_TRY(const Fd file, openFile(here + name, kOpenEntry));
      ::fchmod(file.get(), 0600);
      ::fsync(file.get());
    } else {
      CCTL_CHECK(removeTree(here + name));
    }
  }
  return {};
}

// An application keeps its uploads beside its database, if that has a directory of its own.
std::set<std::string> filesToSetAside(const std::string& dir) {
  std::set<std::string> kept, homes;
  const FoundDatabases found = databasesOfContainer(dir);
  for (const FoundDatabase& one : found) {
    for (const char* suffix : kDatabaseSuffixes) kept.insert(one.path + suffix);
    const std::string home = one.path.substr(0, one.path.rfind('/'));
    if (!home.ends_with("/tmp") &&
        hasOwnDirectory(one, found, paths::join(dir, layout::kImageLink)))
      homes.insert(home);
  }
  for (const std::string& home : homes)
    for (const auto& [path, size] : filesOfLayer(fmt::format("{}/upper{}", dir, home)))
      kept.insert(home + path);
  for (const FoundDatabase& one : found) kept.erase(one.path + "-shm");
  return kept;
}

}  // namespace

Result<void> setDatabasesAside(const std::string& root, const std::string& dir) {
  const auto lock = openFile(dir, O_RDONLY | O_DIRECTORY);
  if (lock && ::flock(lock->get(), LOCK_EX) != 0) return failErrno(errno, dir);
  const std::optional<LayerNote> note = readLayerNote(dir);
  if (!note) return {};
  const std::set<std::string> whole = keptPathsOf(dir);
  std::set<std::string> kept = filesToSetAside(dir);
  kept.insert(whole.begin(), whole.end());
  if (kept.empty()) return {};
  const std::string layer = dir + "/upper";
  CCTL_TRY(const Fd top, openFile(layer, kOpenEntry | O_DIRECTORY));
  CCTL_CHECK(keepOnlyFiles(top, "", kept));
  if (!whole.empty()) ::syncfs(top.get());
  const std::string copies = paths::setAsideLayersDir(root, note->owner);
  const std::string copy =
      fmt::format("{}/{}_{}_{}{}", copies, formatTime(note->started), note->spec, randomHex(2),
                  whole.empty() ? "" : kForVolumeSuffix);
  CCTL_CHECK(makeDirs(copies, 0700));
  if (::rename(layer.c_str(), copy.c_str()) != 0) return failErrno(errno, copy);
  CCTL_CHECK(syncDir(copies));
  for (const std::string& path : layerCopiesToEvict(layerCopiesOf(root, note->owner)))
    CCTL_CHECK(removeTree(path));
  return {};
}

std::string newestLayerCopy(const std::string& root, const std::string& owner) {
  const std::string dir = paths::setAsideLayersDir(root, owner);
  std::vector<std::string> names = entriesAt(dir);
  std::erase_if(names,
                [](const std::string& name) { return !parseTime(name.substr(0, name.find('_'))); });
  return names.empty() ? "" : paths::join(dir, names.back());
}

std::string specOfLayerCopy(const std::string& copy) {
  const size_t begin = copy.find('_', copy.rfind('/')) + 1;
  return copy.substr(begin, copy.find('_', begin) - begin);
}

std::vector<LayerCopy> layerCopiesOf(const std::string& root, const std::string& owner) {
  const std::string dir = paths::setAsideLayersDir(root, owner);
  std::vector<LayerCopy> copies;
  for (const std::string& name : entriesAt(dir)) {
    const Result<WallTime> started = parseTime(name.substr(0, name.find('_')));
    if (!started) continue;  // an operator's own
    LayerCopy& copy = copies.emplace_back(LayerCopy{paths::join(dir, name)});
    for (const FoundDatabase& one : findDatabases(copy.name)) {
      copy.bytes += one.bytes;
      copy.written_for = std::max(copy.written_for, one.written - *started);
    }
    for (const auto& [path, size] : filesOfLayer(copy.name)) copy.other_bytes += size;
    copy.other_bytes -= std::min(copy.bytes, copy.other_bytes);
  }
  return copies;
}

}  // namespace cctl::shim

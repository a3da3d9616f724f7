#include "shim/container/layer_copies.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <set>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/container/layer_scan.h"
#include "shim/data/entries.h"
#include "shim/decide/layer_bounds.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

constexpr char kSeededSuffix[] = "_in-volume";

// Removes all but the regular files of `kept`. That needs no room, so it also frees a full disk.
Result<void> keepOnlyFiles(const Fd& dir, const std::string& path,
                           const std::set<std::string>& kept) {
  const std::string here = fmt::format("/proc/self/fd/{}/", dir.get());
  CCTL_TRY(const auto names, listDir(here));
  for (const std::string& name : names) {
    const std::string inside = fmt::format("{}/{}", path, name);
    const auto next = kept.lower_bound(inside + "/");
    struct stat info {};
    if (::lstat((here + name).c_str(), &info) != 0) return failErrno(errno, inside);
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

Result<void> boundLayerCopies(const std::string& dir) {
  std::vector<LayerCopy> copies;
  for (const std::string& name : entriesAt(dir)) {
    const Result<WallTime> started = parseTime(name.substr(0, name.find('_')));
    if (!started) continue;  // an operator's own
    LayerCopy& copy = copies.emplace_back(LayerCopy{name});
    for (const FoundDatabase& one : findDatabases(paths::join(dir, name))) {
      copy.bytes += one.bytes;
      copy.written_for = std::max(copy.written_for, one.written - *started);
    }
  }
  for (const std::string& name : layerCopiesToEvict(std::move(copies)))
    CCTL_CHECK(removeTree(paths::join(dir, name)));
  return {};
}

// `dir` has the image's files, so no link in it is followed.
Result<void> copyBelow(const Fd& dir, const std::string& path, const std::string& source,
                       uint32_t uid, uint32_t gid) {
  const std::string name = path.substr(0, path.find('/'));
  if (name != path) {
    const bool is_new = ::mkdirat(dir.get(), name.c_str(), 0755) == 0;
    const Fd below(::openat(dir.get(), name.c_str(), kOpenEntry | O_DIRECTORY));
    if (!below || (is_new && ::fchown(below.get(), uid, gid) != 0)) return failErrno(errno, name);
    return copyBelow(below, path.substr(name.size() + 1), source, uid, gid);
  }
  ::unlinkat(dir.get(), name.c_str(), 0);
  if (!exists(source)) return {};
  CCTL_TRY(const Fd from, openFile(source, kOpenEntry));
  const Fd to(::openat(dir.get(), name.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644));
  if (!to || ::fchown(to.get(), uid, gid) != 0) return failErrno(errno, name);
  for (;;) {
    const ssize_t sent = ::sendfile(to.get(), from.get(), nullptr, size_t{1} << 30);
    if (sent < 0) return failErrno(errno, name);
    if (sent == 0) return {};
  }
}

// Empty if the order is of no instance, or there is nothing to seed its volumes with.
std::string seedOf(const ContainerOrder& order) {
  const auto note = decodeLayerNote(order.layer_note);
  const std::string copy =
      note && !note->isOfCommand() ? newestLayerCopy(order.root, note->owner) : "";
  return copy.ends_with(kSeededSuffix) ? "" : copy;
}

}  // namespace

Result<void> setDatabasesAside(const std::string& root, const std::string& dir) {
  const auto lock = openFile(dir, O_RDONLY | O_DIRECTORY);
  if (lock && ::flock(lock->get(), LOCK_EX) != 0) return failErrno(errno, dir);
  const std::optional<LayerNote> note = readLayerNote(dir);
  if (!note) return {};
  std::set<std::string> kept;
  for (const FoundDatabase& one : databasesOfContainer(dir))
    for (const char* suffix : kDatabaseSuffixes) kept.insert(one.path + suffix);
  if (kept.empty()) return {};
  const std::string layer = dir + "/upper";
  CCTL_TRY(const Fd top, openFile(layer, kOpenEntry | O_DIRECTORY));
  CCTL_CHECK(keepOnlyFiles(top, "", kept));
  const std::string copies = paths::setAsideLayersDir(root, note->owner);
  const std::string copy =
      fmt::format("{}/{}_{}_{}", copies, formatTime(note->started), note->spec, randomHex(2));
  CCTL_CHECK(makeDirs(copies, 0700));
  if (::rename(layer.c_str(), copy.c_str()) != 0) return failErrno(errno, copy);
  CCTL_CHECK(syncDir(copies));
  return boundLayerCopies(copies);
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

Result<void> seedVolume(const ContainerOrder& order, const std::string& inside,
                        const std::string& volume, uint32_t uid, uint32_t gid) {
  for (const std::string& dir : order.ended_layers) CCTL_CHECK(setDatabasesAside(order.root, dir));
  const std::string copy = seedOf(order);
  CCTL_TRY(const Fd top, openFile(volume, kOpenEntry | O_DIRECTORY));
  for (const FoundDatabase& one : findDatabases(copy)) {
    struct stat info {};
    if (!isBelow(one.path, inside) || ::lstat((copy + one.path).c_str(), &info) != 0) continue;
    // An entry point that starts as root may run the program as another user.
    for (const char* suffix : kDatabaseSuffixes)
      CCTL_CHECK(copyBelow(top, one.path.substr(inside.size() + 1) + suffix,
                           copy + one.path + suffix, uid != 0 ? uid : info.st_uid,
                           uid != 0 ? gid : info.st_gid));
  }
  return {};
}

Result<void> endSeeding(const ContainerOrder& order) {
  const std::string copy = seedOf(order);
  const auto is_mounted = [&](const FoundDatabase& one) {
    const auto has_it = [&](const HostMount& mount) { return isBelow(one.path, mount.inside); };
    return std::ranges::any_of(order.volumes, has_it) || std::ranges::any_of(order.mounts, has_it);
  };
  if (std::ranges::any_of(findDatabases(copy), is_mounted) &&
      ::rename(copy.c_str(), (copy + kSeededSuffix).c_str()) != 0)
    return failErrno(errno, copy);
  return {};
}

}  // namespace cctl::shim

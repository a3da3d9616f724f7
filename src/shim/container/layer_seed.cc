#include "shim/container/layer_seed.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>
#include <set>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/container/layer_copies.h"
#include "shim/container/layer_files.h"
#include "shim/container/layer_scan.h"
#include "shim/container/layout.h"
#include "shim/container/processes.h"
#include "shim/container/volume_takeover.h"
#include "shim/data/entries.h"
#include "shim/decide/layer_bounds.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

// Empty if no copy is newer than the last seeding.
std::string seedOf(const std::string& root, const std::string& owner) {
  if (newestLayerCopy(root, owner).ends_with(kSeededSuffix)) return "";
  return layerCopyToUse(layerCopiesOf(root, owner));
}

// A container has written `dir`, so no link in it is followed. Without a source, the file goes.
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
  return exists(source) ? copyIntoVolume(source, dir, name, {uid, gid}, 0644) : Result<void>();
}

// A copy waits until a container has a volume for it. A volume inside another comes first.
Result<void> takeOverKeptPaths(const std::string& copy, std::vector<HostMount> volumes,
                               FileOwner user) {
  CCTL_TRY(const Fd layer, openFile(copy, kOpenEntry | O_DIRECTORY));
  std::erase_if(volumes, [&](const HostMount& one) { return !openDirBelow(layer, one.inside); });
  if (volumes.empty()) return {};
  std::ranges::sort(volumes, std::greater(), &HostMount::inside);
  for (const HostMount& one : volumes) CCTL_CHECK(takeOverFiles(copy, one, user));
  if (filesOfLayer(copy).empty()) return removeTree(copy);
  const std::string rest = copy.substr(0, copy.rfind(kForVolumeSuffix));
  if (::rename(copy.c_str(), rest.c_str()) != 0) return failErrno(errno, copy);
  return {};
}

// A database follows its journal, so the next start completes an interrupted seeding.
Result<void> seedVolume(const std::string& copy, const HostMount& volume, uint32_t uid,
                        uint32_t gid) {
  const std::string source = copy + volume.inside;
  const auto is_wanted = [&](const std::string& path) {
    return isFreeInVolume(volume.host + path, volume.inside + path);
  };
  std::map<std::string, uint64_t> others = filesOfLayer(source);
  std::vector<std::string> files;
  for (const FoundDatabase& one : findDatabases(source))
    for (const char* suffix : kDatabaseSuffixes) {
      others.erase(one.path + suffix);
      if (is_wanted(one.path)) files.push_back(one.path + suffix);
    }
  if (files.empty()) return {};
  struct stat info{};
  ::lstat((source + files.front()).c_str(), &info);
  for (const auto& [path, size] : others)
    if (is_wanted(path)) files.push_back(path);
  std::ranges::reverse(files);
  CCTL_TRY(const Fd top, openFile(volume.host, O_RDONLY | O_DIRECTORY));
  // An entry point that starts as root may run the program as another user.
  for (const std::string& path : files)
    CCTL_CHECK(copyBelow(top, path.substr(1), source + path, uid != 0 ? uid : info.st_uid,
                         uid != 0 ? gid : info.st_gid));
  if (::syncfs(top.get()) != 0) return failErrno(errno, volume.host);
  return {};
}

}  // namespace

Result<void> seedVolumes(const ContainerOrder& order, uint32_t uid, uint32_t gid) {
  const std::optional<LayerNote> own = decodeLayerNote(order.layer_note);
  std::vector<HostMount> volumes = order.volumes;
  volumes.append_range(order.mounts);
  std::erase_if(volumes, std::mem_fn(&HostMount::read_only));
  if (!own || own->isOfCommand() || volumes.empty()) return {};
  // A restart with the same volumes does not wait for this.
  for (const std::string& dir : order.ended_layers)
    if (const auto note = readLayerNote(dir);
        note && note->owner == own->owner && (note->spec != own->spec || !keptPathsOf(dir).empty()))
      CCTL_CHECK(setDatabasesAside(order.root, dir));
  const std::string copies = paths::setAsideLayersDir(order.root, own->owner);
  const std::vector<std::string> names = entriesAt(copies);
  for (auto name = names.rbegin(); name != names.rend(); ++name)
    if (name->ends_with(kForVolumeSuffix))
      CCTL_CHECK(takeOverKeptPaths(paths::join(copies, *name), order.volumes, {uid, gid}));
  const std::string newest = newestLayerCopy(order.root, own->owner);
  if (newest.empty() || newest.ends_with(kSeededSuffix)) return {};
  std::erase_if(volumes,
                [&](const HostMount& one) { return findDatabases(newest + one.inside).empty(); });
  if (volumes.empty()) return {};
  const std::string copy = seedOf(order.root, own->owner);
  for (const HostMount& one : volumes) {
    const bool has_it = !findDatabases(copy + one.inside).empty();
    CCTL_CHECK(seedVolume(has_it ? copy : newest, one, uid, gid));
  }
  if (::rename(newest.c_str(), (newest + kSeededSuffix).c_str()) != 0)
    return failErrno(errno, newest);
  return {};
}

protocol::LayerDatabases layerDatabasesOf(const std::string& root, const std::string& instance) {
  protocol::LayerDatabases all;
  bool runs = false;
  for (const std::string& dir : containerDirs(root))
    if (const auto note = readLayerNote(dir);
        note && note->owner == instance && containerLives(dir)) {
      runs = true;
      all.append_range(
          describeDatabases(databasesOfContainer(dir), paths::join(dir, layout::kImageLink)));
    }
  return runs ? all : describeDatabases(findDatabases(seedOf(root, instance)), "");
}

}  // namespace cctl::shim

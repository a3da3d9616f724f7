#include "shim/storage/survey.h"

#include <fcntl.h>
#include <sys/inotify.h>
#include <sys/stat.h>

#include <algorithm>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/data/entries.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

constexpr size_t kMaxSearchedDirs = 1'000;  // more than that are data, too

bool watchForEntry(int inotify, const std::string& dir) {
  return inotify < 0 ||
         ::inotify_add_watch(inotify, dir.c_str(), IN_CREATE | IN_MOVED_TO | IN_ONESHOT) >= 0;
}

// `wanted` has the data directory first.
void addFormerVolumes(const StoragePlaces& noted, StoragePlaces& wanted) {
  const std::string data_dir = wanted.front().path;
  std::vector<std::string> former;
  for (const StoragePlace& place : noted)
    if (place.in_use && place.isVolume()) former.push_back(place.path);
  // An older shim, an import or a service without an image has filled the data directory.
  const auto is_first = [&](auto is_kind) {
    return std::ranges::none_of(noted, is_kind) && std::ranges::any_of(wanted, is_kind);
  };
  if (is_first(&StoragePlace::isVolume) ||
      is_first([](const StoragePlace& place) { return !place.inside.empty(); }))
    for (const std::string& name : entriesAt(data_dir, kMaxSearchedDirs))
      if (!name.starts_with('.')) former.push_back(paths::join(data_dir, name));
  for (const std::string& path : former)
    if (findPlace(wanted, path) == nullptr) wanted.push_back({.path = path, .in_use = false});
}

class Surveyor {
 public:
  Surveyor(const std::string& root, int inotify)
      : inotify_(inotify), state_mount_(mountIdOf(paths::shimStateDir(root))) {}

  void inspect(StoragePlace& place) {
    // This comes first, because it triggers an automount.
    const bool has_files = hasAnyFile(place.path, inotify_);
    struct statx info{};
    if (::statx(AT_FDCWD, place.path.c_str(), 0, STATX_INO | STATX_BTIME, &info) != 0) return;
    place.created = false;
    place.inode = info.stx_ino;
    if ((info.stx_mask & STATX_BTIME) != 0)
      place.born = info.stx_btime.tv_sec * 1'000'000'000 + info.stx_btime.tv_nsec;
    const std::string id = mountIdOf(place.path);
    if (findMount(table_, id) == nullptr) table_ = readMountTable();
    const MountEntry* mount = findMount(table_, id);
    place.own_mount = !state_mount_.empty() && id != state_mount_;
    if (mount != nullptr && place.own_mount) place.mount_point = mount->point;
    const bool is_temporary = place.is_mount && !place.own_mount && isBelow(place.path, "/tmp");
    place.has_files = has_files && !is_temporary && (mount == nullptr || isPersistent(*mount));
  }

  void addDisksBelow(const StoragePlace& parent, const StoragePlaces& noted, StoragePlaces& found) {
    const std::string real = withoutLinks(parent.path);
    std::vector<std::string> paths;
    for (const MountEntry& mount : mountsBelow(table_, real))
      if (isPersistent(mount))
        paths.push_back(real == "/" ? mount.point : parent.path + mount.point.substr(real.size()));
    for (const StoragePlace& place : noted)
      if (place.is_disk && place.has_files && isBelow(place.path, parent.path))
        paths.push_back(place.path);
    for (const std::string& path : paths)
      if (findPlace(found, path) == nullptr)
        inspect(found.emplace_back(
            StoragePlace{.path = path, .is_mount = parent.is_mount, .is_disk = true}));
  }

 private:
  // Whatever its type, the shim's own file system lasts as long as the record.
  bool isPersistent(const MountEntry& mount) const {
    const MountEntry* own = findMount(table_, state_mount_);
    return !mount.isVolatile() || (own != nullptr && own->device == mount.device);
  }

  const int inotify_;
  const std::string state_mount_;
  MountTable table_;
};

}  // namespace

bool hasAnyFile(const std::string& path, int inotify) {
  struct stat info{};
  if (::stat(path.c_str(), &info) != 0) {
    for (std::string parent = path; parent.size() > 1;) {
      parent.erase(std::max<size_t>(parent.rfind('/'), 1));
      if (watchForEntry(inotify, parent)) break;
    }
    return exists(path);
  }
  if (!S_ISDIR(info.st_mode)) return S_ISREG(info.st_mode);
  std::vector<std::string> dirs{path};
  for (size_t next = 0; next < dirs.size(); ++next) {
    watchForEntry(inotify, dirs[next]);
    for (const std::string& name : entriesAt(dirs[next], kMaxSearchedDirs)) {
      std::string entry = paths::join(dirs[next], name);
      if (::lstat(entry.c_str(), &info) != 0 || S_ISSOCK(info.st_mode)) continue;
      if (!S_ISDIR(info.st_mode) || dirs.size() == kMaxSearchedDirs) return true;
      dirs.push_back(std::move(entry));
    }
  }
  return false;
}

StoragePlaces surveyPlaces(const std::string& root, const StoragePlaces& noted,
                           StoragePlaces wanted, int inotify) {
  // A container sees only its volumes of the data directory.
  const bool has_volumes = std::ranges::any_of(wanted, &StoragePlace::isVolume);
  addFormerVolumes(noted, wanted);
  Surveyor surveyor(root, inotify);
  for (StoragePlace& place : wanted) surveyor.inspect(place);
  StoragePlaces found = wanted;
  for (size_t i = has_volumes ? 1 : 0; i < wanted.size(); ++i)
    if (wanted[i].in_use) surveyor.addDisksBelow(wanted[i], noted, found);
  return found;
}

}  // namespace cctl::shim

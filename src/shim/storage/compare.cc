#include "shim/storage/compare.h"

#include <algorithm>

#include "model/core/host_paths.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

constexpr size_t kMostLeftNamed = 10;

bool isSameDirectory(const StoragePlace& noted, const StoragePlace& found) {
  return found.inode == noted.inode && found.born == noted.born;
}

// What shows through an empty mount point is not the data, even if it has files.
bool hasLostDisk(const StoragePlace& noted, const StoragePlace& found) {
  if (!noted.own_mount || (noted.born != 0 && isSameDirectory(noted, found))) return false;
  return !found.own_mount || isBelow(noted.mount_point, found.mount_point);
}

// Empty if `found` may be used. Another directory with files may: somebody has restored the data,
// or has copied it to another disk.
std::string whyAbsent(const StoragePlace* noted, const StoragePlace& found, bool stateful) {
  if (noted == nullptr || !noted->has_files) return {};
  if (!stateful && !(found.is_mount && noted->own_mount)) return {};
  if (found.inode == 0) return found.path + " is missing";
  if (hasLostDisk(*noted, found)) return found.path + " was on a volume that is not mounted";
  if (found.has_files || isSameDirectory(*noted, found)) return {};
  return found.path + " is empty, and not the directory that it has used";
}

// The place with files that a container has so far had where it would now get `empty`. A new volume
// may also be a removed one, at another path.
const StoragePlace* findDisplaced(const StoragePlaces& noted, const StoragePlaces& found,
                                  const StoragePlace& empty) {
  const StoragePlace* own = findPlace(noted, empty.path);
  const bool is_new = own == nullptr || !own->in_use;
  for (const StoragePlace& old : noted) {
    if (!old.in_use || old.inside != empty.inside || old.path == empty.path) continue;
    const StoragePlace* now = findPlace(found, old.path);
    if ((now != nullptr ? *now : old).has_files) return &old;
  }
  for (const StoragePlace& left : found)
    if (!left.in_use && left.has_files && is_new && empty.isVolume()) return &left;
  return nullptr;
}

// Only its note is asked, because a mount may be dropped for the reason that it hangs.
bool isDroppedMount(const StoragePlace& old, const StoragePlaces& found) {
  return old.in_use && old.is_mount && old.has_files && !old.inside.empty() &&
         findPlace(found, old.path) == nullptr &&
         std::ranges::count(found, old.inside, &StoragePlace::inside) == 0;
}

}  // namespace

StoragePlaces placesOf(const std::string& data_dir, const protocol::StorageUse& use) {
  StoragePlaces places{{.path = data_dir}};
  for (const auto& [name, inside] : use.volumes)
    places.push_back({.path = paths::join(data_dir, name), .inside = inside});
  for (const HostMount& mount : use.mounts) {
    if (findPlace(places, mount.host) == nullptr)
      places.push_back({.path = mount.host, .is_mount = true});
    StoragePlace& place = *findPlace(places, mount.host);
    if (!place.is_mount) continue;
    if (!mount.read_only) place.inside = mount.inside;
    place.created |= mount.create;
  }
  return places;
}

StoragePlaces placesInUse(const StorageRecord& record) {
  StoragePlaces places;
  for (const StoragePlace& place : record.places)
    if (place.in_use && !place.is_disk)
      places.push_back({.path = place.path, .inside = place.inside, .is_mount = place.is_mount});
  return places;
}

protocol::StorageVerdict compareStorage(const StoragePlaces& noted, const StoragePlaces& found,
                                        bool stateful) {
  protocol::StorageVerdict verdict;
  const bool has_volumes = std::ranges::any_of(found, &StoragePlace::isVolume);
  for (const StoragePlace& place : found) {
    if (!place.in_use) {
      if (place.has_files && verdict.left.size() < kMostLeftNamed)
        verdict.left.push_back(place.path);
      continue;
    }
    const std::string absent = whyAbsent(findPlace(noted, place.path), place, stateful);
    if (verdict.absent.empty()) verdict.absent = absent;
    const bool is_written = !place.inside.empty() || (!has_volumes && &place == found.data());
    if (is_written && (place.has_files || (place.is_mount && !absent.empty())))
      verdict.filled.push_back(place.path);
    if (place.has_files || place.inside.empty() || !verdict.displaced.empty()) continue;
    if (const StoragePlace* displaced = findDisplaced(noted, found, place)) {
      verdict.displaced = displaced->path;
      verdict.displaced_by = place.path;
    }
  }
  for (const StoragePlace& old : noted)
    if (isDroppedMount(old, found)) verdict.left.push_back(old.path);
  return verdict;
}

StoragePlaces placesAfterUse(const StoragePlaces& noted, const StoragePlaces& found,
                             bool stateful) {
  StoragePlaces places;
  for (StoragePlace place : found) {
    if (!place.in_use) continue;
    const StoragePlace* old = findPlace(noted, place.path);
    if (!whyAbsent(old, place, stateful).empty()) {
      places.push_back(*old);
      places.back().in_use = true;
      continue;
    }
    if (place.is_disk && place.mount_point.empty()) continue;
    if (old != nullptr) {
      const bool is_same = isSameDirectory(*old, place);
      place.has_files |= is_same && old->has_files;
      place.created |= old->created && (is_same || old->inode == 0 || place.has_files);
      place.former_owners = old->former_owners;
    }
    places.push_back(std::move(place));
  }
  // A rollback may use them again.
  for (const StoragePlace& old : noted)
    if (old.has_files && findPlace(places, old.path) == nullptr) {
      places.push_back(old);
      places.back().in_use = false;
    }
  return places;
}

std::optional<protocol::ShiftedPlace> findShifted(
    const StoragePlaces& noted, const StoragePlaces& found,
    const std::vector<std::string>& named_paths,
    const std::function<bool(const std::string&)>& has_files) {
  const auto is_within = [](const std::string& path, const std::string& dir) {
    return path == dir || isBelow(path, dir);
  };
  for (const StoragePlace& place : found) {
    const StoragePlace* old = findPlace(noted, place.path);
    if (!place.has_files || place.inside.empty() || old == nullptr || old->inside.empty()) continue;
    const std::string& from = old->inside;
    const std::string& to = place.inside;
    const bool goes_up = isBelow(from, to);
    if (!goes_up && !isBelow(to, from)) {
      const auto follows = [&](const std::string& path) { return is_within(path, to); };
      if (from == to || std::ranges::any_of(named_paths, follows)) continue;
      return protocol::ShiftedPlace{place.path, from, to, true};
    }
    const std::string step = goes_up ? from.substr(to.size()) : to.substr(from.size());
    const bool is_nested = has_files(place.path + step);
    if (goes_up && is_nested) continue;
    // The settings may send the program to where its files are from now on.
    const auto leads_to_files = [&](const std::string& path) {
      return is_within(path, is_nested ? to + step : to) &&
             has_files(place.path + path.substr(to.size()));
    };
    const auto stays = [&](const std::string& path) { return goes_up && is_within(path, from); };
    if (std::ranges::any_of(named_paths, leads_to_files) &&
        std::ranges::none_of(named_paths, stays))
      continue;
    return protocol::ShiftedPlace{place.path, from, to, !goes_up && !is_nested};
  }
  return std::nullopt;
}

}  // namespace cctl::shim

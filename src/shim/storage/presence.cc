#include "shim/storage/presence.h"

#include <fmt/ranges.h>

#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "protocol/storage_use.h"
#include "shim/data/disk_swap.h"
#include "shim/data/entries.h"
#include "shim/data/volumes_mark.h"
#include "shim/decide/backup_rules.h"
#include "shim/storage/compare.h"
#include "shim/storage/mount_table.h"
#include "shim/storage/owners.h"
#include "shim/storage/survey.h"

namespace cctl::shim {
namespace {

using protocol::GenerationSpec;
using protocol::InstanceRef;

std::string dataDirOf(const std::string& root, const InstanceRef& ref) {
  return paths::dataDir(root, ref.service, ref.index);
}

StoragePlaces placesOfSpec(const std::string& root, const GenerationSpec& spec) {
  protocol::StorageUse use = protocol::storageUseOf(spec.container, spec.stateful);
  if (!spec.data_of.empty()) use.volumes.clear();  // they are in the owner's record
  return placesOf(paths::dataDir(root, spec.service, spec.index), use);
}

// The loop uses the data directory's own disk anyway.
bool isQuickToExamine(const std::string& root, const GenerationSpec& spec) {
  const InstanceRef ref = spec.dataOwner();
  return (!spec.container || spec.container->mounts.empty()) && !isSwapPending(root, ref) &&
         std::ranges::none_of(mountsBelow(readMountTable(), withoutLinks(dataDirOf(root, ref))),
                              &MountEntry::mayHang);
}

void noteSpec(const GenerationSpec& spec, StorageRecord& record) {
  record.stateful = spec.stateful;
  record.application = spec.application.empty() ? spec.service : spec.application;
  record.moved_to.clear();
}

std::string backedUpDir(const StorageRecord& record) {
  const std::string& data = record.places.front().path;
  return record.backup.volume.empty() ? data : paths::join(data, record.backup.volume);
}

// A database would fill the directory again, and the result would look like its data.
bool hasLostBackedUpFiles(const StorageRecord& record, const GenerationSpec& spec,
                          const StoragePlaces& found) {
  const StoragePlace* before = findPlace(record.places, backedUpDir(record));
  const StoragePlace* now =
      findPlace(found, spec.backup && !spec.backup->volume.empty()
                           ? paths::join(record.places.front().path, spec.backup->volume)
                           : backedUpDir(record));
  return before != nullptr && before->has_files && now != nullptr && !now->has_files &&
         !record.backup.was_empty;
}

// For a volume at /app/public/uploads, that is the `shared` directory public/uploads, if it exists.
std::string formerDirOf(const std::string& data_dir, const std::string& inside) {
  for (size_t at = 0; at != std::string::npos; at = inside.find('/', at + 1))
    if (std::string dir = data_dir + inside.substr(at); isDirectory(dir) && hasAnyFile(dir))
      return dir;
  return data_dir;
}

// What a guest wrote into an empty directory would pass for its owner's data. Only a hook may come
// before the owner's first start, which also gives imported files to their user.
std::string whyOwnersDataIsAbsent(const std::string& root, const InstanceRef& owner,
                                  StorageCheck::For purpose) {
  if (isSwapPending(root, owner))
    return fmt::format("an import into {} is incomplete", owner.service);
  if (const StorageRecord record = readStorageRecord(root, owner);
      purpose != StorageCheck::For::kHook &&
      (record.application.empty() || (::geteuid() == 0 && !record.imported.empty())))
    return fmt::format("{} has not started with its data on this host yet", owner.service);
  return examineStorage(root, owner).absent;
}

// Returns what is absent.
Result<std::string> checkStorage(const std::string& root, const GenerationSpec& spec,
                                 StorageCheck::For purpose) {
  const InstanceRef ref{spec.service, spec.index};
  if (!spec.data_of.empty())
    if (std::string why = whyOwnersDataIsAbsent(root, spec.dataOwner(), purpose); !why.empty())
      return why;
  CCTL_CHECK(finishSwap(root, ref));
  const StorageRecord before = readStorageRecord(root, ref);
  const StoragePlaces found = surveyPlaces(root, before.places, placesOfSpec(root, spec));
  std::string absent = compareStorage(before.places, found, spec.stateful).absent;
  if (spec.stateful && !absent.empty()) return absent;
  const bool is_emptied = !before.backup.filled.empty() &&
                          !emptiedVolumes(before.backup, examineVolumes(root, spec).empty).empty();
  // A full disk must not keep it down. The next start tries again.
  if (purpose == StorageCheck::For::kInstance)
    std::ignore = editStorageRecord(root, ref, [&](StorageRecord& record) {
      noteSpec(spec, record);
      if (is_emptied || hasLostBackedUpFiles(record, spec, found)) dropEpoch(record.backup);
      record.places = placesAfterUse(record.places, found, spec.stateful);
      record.missing_disk = absent;
    });
  return "";
}

}  // namespace

bool needsStorageRecord(const GenerationSpec& spec) {
  return spec.stateful ||
         (spec.container && !(spec.container->volumes.empty() && spec.container->mounts.empty()));
}

VolumeFilling examineVolumes(const std::string& root, const GenerationSpec& spec) {
  constexpr size_t kMostEntries = 1'000;
  VolumeFilling filling;
  const auto add = [&](const std::string& volume) {
    const std::string dir = paths::dataDir(root, spec.service, spec.index) + "/" + volume;
    const std::vector<std::string> names = entriesAt(dir, kMostEntries);
    const auto counts = [&](const std::string& name) {
      return !name.starts_with('.') && hasAnyFile(paths::join(dir, name));
    };
    (names.size() >= kMostEntries || std::ranges::any_of(names, counts) ? filling.filled
                                                                        : filling.empty)
        .push_back(volume);
  };
  if (spec.container)
    for (const auto& [name, inside] : spec.container->volumes) add(name);
  else
    add("");
  return filling;
}

protocol::StorageVerdict examineStorage(const std::string& root, const InstanceRef& ref,
                                        const std::optional<protocol::StorageUse>& use) {
  const StorageRecord record = readStorageRecord(root, ref);
  StoragePlaces wanted = use ? placesOf(dataDirOf(root, ref), *use) : placesInUse(record);
  if (!use) std::erase_if(wanted, std::mem_fn(&StoragePlace::is_mount));
  const StoragePlaces found = surveyPlaces(root, record.places, std::move(wanted));
  protocol::StorageVerdict verdict =
      compareStorage(record.places, found, use ? use->stateful : record.stateful);
  if (use)
    verdict.shifted = findShifted(record.places, found, use->named_paths,
                                  [](const std::string& path) { return hasAnyFile(path); });
  if (!verdict.absent.empty() && !record.moved_to.empty() && exists(record.moved_to))
    verdict.absent = "it was moved to another host, and has left the outdated " + record.moved_to;
  // A service without an image has used the whole directory, so its entries are no volumes.
  if (const std::string dir = dataDirOf(root, ref);
      isBelow(verdict.displaced, dir) && !hasVolumes(root, ref))
    verdict.displaced = formerDirOf(dir, findPlace(found, verdict.displaced_by)->inside);
  return verdict;
}

void StorageCheck::begin(EventLoop& loop, const std::string& root, const GenerationSpec& spec,
                         For purpose, const Done& done) {
  const InstanceRef ref{spec.service, spec.index};
  const bool is_asked = purpose == For::kInstance
                            ? needsStorageRecord(spec) || hasStorageRecord(root, ref)
                            : spec.stateful;
  const bool must_know = spec.stateful || !spec.data_of.empty() || isSwapPending(root, ref);
  if (!is_asked && !must_know) return done("");
  std::vector<std::string> asked;
  for (const StoragePlace& place : placesOfSpec(root, spec))
    if (!place.isVolume()) asked.push_back(place.path);
  const auto finish = [=](const Result<std::string>& absent) {
    if (absent || !must_know) return done(absent.value_or(""));
    done(fmt::format("cannot examine {}: {}", fmt::join(asked, ", "), absent.error().message));
  };
  const auto work = [&] { return checkStorage(root, spec, purpose); };
  if (isQuickToExamine(root, spec)) return finish(work());
  worker_.emplace(loop, work, finish, Worker::Options{.timeout = kStorageTimeout});
}

std::string StorageCheck::predict(const std::string& root, const GenerationSpec& spec) {
  if (!spec.stateful || !isQuickToExamine(root, spec)) return {};
  return checkStorage(root, spec, For::kCommand).value_or("");
}

Result<void> refreshStorageRecord(const std::string& root, const InstanceRef& ref,
                                  const GenerationSpec* adopted, int inotify) {
  const StorageRecord before = readStorageRecord(root, ref);
  StoragePlaces wanted = adopted != nullptr ? placesOfSpec(root, *adopted) : placesInUse(before);
  const StoragePlaces found = surveyPlaces(root, before.places, std::move(wanted), inotify);
  return editStorageRecord(root, ref, [&](StorageRecord& record) {
    if (record != before) return;  // whoever has changed it asks for another refresh
    if (adopted != nullptr) {
      noteSpec(*adopted, record);
      record.user = adopted->user;
      record.uid = autoIdOf(*adopted);
    }
    record.places = placesAfterUse(record.places, found, record.stateful);
  });
}

Result<void> acceptStorage(const std::string& root, const InstanceRef& ref,
                           const std::string& path) {
  CCTL_CHECK(makeDirs(dataDirOf(root, ref)));
  return editStorageRecord(root, ref, [&](StorageRecord& record) {
    for (StoragePlace& place : record.places)
      if (place.path == path || isBelow(place.path, path)) place.has_files = false;
    record.moved_to.clear();
    if (record.application.empty()) record.stateful = true;  // no start has said otherwise
    if (const std::string saved = backedUpDir(record);
        path == saved || isBelow(saved, path) || isBelow(path, saved))
      dropEpoch(record.backup);
    if (path == "/") record.missing_disk.clear();
  });
}

// The record stays as it is, so the instance does not start here again without its data.
Result<void> setMovedDataAside(const std::string& root, const InstanceRef& ref, WallTime now) {
  const std::string dir = dataDirOf(root, ref);
  if (!mountsBelow(readMountTable(), withoutLinks(dir)).empty() || !hasAnyFile(dir) ||
      mountIdOf(dir) != mountIdOf(paths::instanceDir(root, ref.service, ref.index)))
    return {};
  const std::string copy = paths::setAsideDataDir(root, ref.service, ref.index,
                                                  protocol::kMovedCopyTag + formatTime(now));
  CCTL_CHECK(editStorageRecord(root, ref, [&](StorageRecord& record) {
    record.stateful = record.places.front().has_files = true;
    record.moved_to = copy;
  }));
  if (::rename(dir.c_str(), copy.c_str()) != 0) return failErrno(errno, dir);
  return {};
}

void restoreMovedData(const std::string& root, const InstanceRef& ref) {
  if (const std::string copy = readStorageRecord(root, ref).moved_to; !copy.empty())
    std::ignore = ::rename(copy.c_str(), dataDirOf(root, ref).c_str());
}

}  // namespace cctl::shim

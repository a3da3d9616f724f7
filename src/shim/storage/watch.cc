#include "shim/storage/watch.h"

#include <sys/inotify.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <set>

#include "model/core/host_paths.h"
#include "shim/storage/mount_table.h"
#include "shim/storage/presence.h"
#include "shim/storage/write_test.h"

namespace cctl::shim {
namespace {

using protocol::DiskUse;
using protocol::InstanceRef;

constexpr Millis kFirstRefreshPause{10};
constexpr Millis kLongestRefreshPause{5'000};

bool hasEmptyPlace(const StorageRecord& record) {
  return std::ranges::any_of(
      record.places, [](const StoragePlace& place) { return place.in_use && !place.has_files; });
}

// All zero if it fails.
struct statvfs figuresOf(const std::string& path) {
  struct statvfs figures{};
  return ::statvfs(path.c_str(), &figures) == 0 ? figures : decltype(figures){};
}

// `takes_writes`: it has ROOT or a data directory. Others may be read-only on purpose.
DiskUse diskUseOf(std::string point, const struct statvfs& figures, bool takes_writes = false) {
  if ((figures.f_flag & ST_RDONLY) != 0 && !takes_writes) return {};  // nothing fills it
  return {std::move(point), uint64_t{figures.f_blocks} * figures.f_frsize,
          uint64_t{figures.f_bavail} * figures.f_frsize, figures.f_files, figures.f_favail};
}

}  // namespace

void StorageWatch::follow(const InstanceRef& ref) {
  if (!hasStorageRecord(root_, ref)) return;
  Instance& instance = instances_[ref];
  instance.record = readStorageRecord(root_, ref);
  instance.adopted.reset();
  instance.pause = kFirstRefreshPause;
  instance.timer.reset();
  if (hasEmptyPlace(instance.record)) schedule(ref);
  for (const StoragePlace& place : instance.record.places)
    if (place.in_use && !place.mount_point.empty() && !remote_.contains(place.mount_point)) {
      remote_[place.mount_point];
      disks();  // so that the first status has its figures
    }
}

void StorageWatch::adopt(const protocol::GenerationSpec& spec) {
  const InstanceRef ref{spec.service, spec.index};
  if (!needsStorageRecord(spec) || !readStorageRecord(root_, ref).application.empty()) return;
  instances_[ref].adopted = std::make_shared<protocol::GenerationSpec>(spec);
  schedule(ref);
}

std::string StorageWatch::missingDisk(const InstanceRef& ref) const {
  const auto found = instances_.find(ref);
  return found == instances_.end() ? "" : found->second.record.missing_disk;
}

void StorageWatch::schedule(const InstanceRef& ref) {
  Instance& instance = instances_.at(ref);
  instance.is_due = true;
  if (!instance.worker && !instance.timer.pending())
    instance.timer = loop_.after(instance.pause, [this, ref] { refresh(ref); });
}

// The worker adds its watches to the loop's inotify descriptor.
void StorageWatch::refresh(const InstanceRef& ref) {
  if (!inotify_) {
    inotify_.reset(::inotify_init1(IN_NONBLOCK | IN_CLOEXEC));
    if (inotify_) watch_ = loop_.watch(inotify_.get(), EPOLLIN, [this](uint32_t) { onEntries(); });
  }
  Instance& instance = instances_.at(ref);
  instance.is_due = false;
  instance.pause = std::min(instance.pause + instance.pause / 4 + Millis(1), kLongestRefreshPause);
  const auto work = [&]() -> Result<std::string> {
    CCTL_CHECK(refreshStorageRecord(root_, ref, instance.adopted.get(), inotify_.get()));
    return "";
  };
  const auto done = [this, ref, &instance](const Result<std::string>& result) {
    instance.worker.reset();
    instance.record = readStorageRecord(root_, ref);
    if (!instance.record.application.empty()) instance.adopted.reset();
    const bool must_poll = !result || (!inotify_ && hasEmptyPlace(instance.record));
    if (must_poll) instance.pause = kLongestRefreshPause;
    if (must_poll || instance.is_due) schedule(ref);
  };
  instance.worker.emplace(loop_, work, done, Worker::Options{inotify_.get(), kStorageTimeout});
}

void StorageWatch::onEntries() {
  std::array<char, 4096> events{};
  while (::read(inotify_.get(), events.data(), events.size()) > 0) {
  }
  for (const auto& [ref, instance] : instances_)
    if (instance.worker || hasEmptyPlace(instance.record)) schedule(ref);
}

std::vector<DiskUse> StorageWatch::disks(RootTest test) {
  const MountTable table = readMountTable();
  std::set<std::string> points;
  for (const MountEntry& mount : mountsBelow(table, withoutLinks(paths::servicesDir(root_))))
    points.insert(mount.point);
  for (const auto& [ref, instance] : instances_)
    for (const StoragePlace& place : instance.record.places)
      if (place.in_use) points.insert(place.mount_point);
  std::vector<DiskUse> disks{diskUseOf("", figuresOf(root_), /*takes_writes=*/true)};
  const std::string own_dir = paths::shimDir(root_);
  disks.front().unwritable =
      test == RootTest::kNow ? whyUnwritable(own_dir) : testWrite("", own_dir);
  std::set<std::string> devices;
  if (const MountEntry* own = findMount(table, mountIdOf(root_))) devices.insert(own->device);
  for (const MountEntry& mount : table) {
    if (!points.contains(mount.point) || (mount.isVolatile() && mount.type != "tmpfs") ||
        !devices.insert(mount.device).second)
      continue;
    const bool may_hang = std::ranges::any_of(table, [&](const MountEntry& one) {
      return one.mayHang() && (one.point == mount.point || isBelow(mount.point, one.point));
    });
    const std::string data = findDataOn(mount.point);
    auto use = may_hang ? measureRemote(mount.point)
                        : diskUseOf(mount.point, figuresOf(mount.point), !data.empty());
    if (!use || use->total == 0) continue;
    if (!data.empty()) use->unwritable = testWrite(mount.point, data);
    disks.push_back(*use);
  }
  return disks;
}

// A data directory on that mount; empty if it has none.
std::string StorageWatch::findDataOn(const std::string& point) const {
  for (const auto& [ref, instance] : instances_)
    if (const StoragePlaces& places = instance.record.places;
        !places.empty() && places.front().in_use && places.front().mount_point == point)
      return places.front().path;
  return "";
}

// In a worker, because a write to a frozen file system blocks.
std::string StorageWatch::testWrite(const std::string& point, const std::string& dir) {
  WriteTest& test = write_tests_[point];
  const auto work = [&]() -> Result<std::string> { return whyUnwritable(dir); };
  const auto done = [&test](const Result<std::string>& why) {
    test.worker.reset();
    if (why) test.failure = *why;
  };
  if (!test.worker) test.worker.emplace(loop_, work, done, Worker::Options{});
  return test.failure;
}

std::optional<DiskUse> StorageWatch::measureRemote(const std::string& point) {
  RemoteDisk& disk = remote_[point];
  if (disk.worker) return disk.use;
  const auto work = [&]() -> Result<std::string> {
    const struct statvfs figures = figuresOf(point);
    std::string bytes(sizeof figures, '\0');
    std::memcpy(bytes.data(), &figures, sizeof figures);
    return bytes;
  };
  const auto done = [&disk, point](const Result<std::string>& bytes) {
    disk.worker.reset();
    struct statvfs figures{};
    if (bytes) std::memcpy(&figures, bytes->data(), sizeof figures);
    disk.use = diskUseOf(point, figures);
  };
  disk.worker.emplace(loop_, work, done, Worker::Options{});
  return disk.use;
}

}  // namespace cctl::shim

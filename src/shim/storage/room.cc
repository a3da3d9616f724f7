#include "shim/storage/room.h"

#include <sys/stat.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <set>

#include "base/file.h"
#include "model/core/account_paths.h"
#include "model/core/host_paths.h"
#include "shim/data/entries.h"
#include "shim/storage/mount_table.h"
#include "shim/storage/record.h"

namespace cctl::shim {
namespace {

using protocol::RoomUse;

constexpr size_t kLargestUses = 5;
constexpr std::chrono::seconds kCountingTime{8};
constexpr uint64_t kFilesPerTurn = 1'000;

// Counts each file once, for the first tree that was added with it. The trees take turns, so that
// a huge one does not hide the others.
class RoomCounter {
 public:
  explicit RoomCounter(const std::string& path) : table_(readMountTable()) {
    if (const MountEntry* mount = findMount(table_, mountIdOf(path))) device_ = mount->device;
  }

  void add(const std::string& what, const std::string& path) {
    if (!isOnDisk(path) &&
        std::ranges::count(mountsBelow(table_, path), device_, &MountEntry::device) == 0)
      return;
    if (tops_.insert(path).second) trees_[what].pending.push_back(path);
  }

  std::vector<RoomUse> count() {
    const auto end = std::chrono::steady_clock::now() + kCountingTime;
    for (bool has_more = true; has_more && std::chrono::steady_clock::now() < end;) {
      has_more = false;
      for (auto& [what, tree] : trees_) {
        for (uint64_t turn = 0; turn < kFilesPerTurn && !tree.pending.empty(); ++turn) visit(tree);
        has_more |= !tree.pending.empty();
      }
    }
    std::vector<RoomUse> uses;
    for (const auto& [what, tree] : trees_)
      if (tree.files > 0) uses.push_back({what, tree.bytes, tree.files, !tree.pending.empty()});
    return uses;
  }

 private:
  struct Tree {
    std::vector<std::string> pending;
    uint64_t bytes = 0;
    uint64_t files = 0;
  };

  // Decided from the table, because another file system may hang.
  bool isOnDisk(const std::string& path) const {
    const MountEntry* nearest = nullptr;
    for (const MountEntry& mount : table_)
      if ((mount.point == path || isBelow(path, mount.point)) &&
          (nearest == nullptr || mount.point.size() >= nearest->point.size()))
        nearest = &mount;
    return nearest == nullptr || nearest->device == device_;
  }

  void visit(Tree& tree) {
    const std::string path = std::move(tree.pending.back());
    tree.pending.pop_back();
    if (!isOnDisk(path)) {
      for (const MountEntry& mount : mountsBelow(table_, path))
        if (mount.device == device_ && tops_.insert(mount.point).second)
          tree.pending.push_back(mount.point);
      return;
    }
    struct stat info{};
    if (::lstat(path.c_str(), &info) != 0) return;
    if ((S_ISDIR(info.st_mode) || info.st_nlink > 1) &&
        !seen_.emplace(info.st_dev, info.st_ino).second)
      return;
    ++tree.files;
    tree.bytes += static_cast<uint64_t>(info.st_blocks) * 512;
    if (!S_ISDIR(info.st_mode)) return;
    for (const std::string& name : listDir(path).value_or(std::vector<std::string>()))
      if (std::string entry = paths::join(path, name); !tops_.contains(entry))
        tree.pending.push_back(std::move(entry));
  }

  const MountTable table_;
  std::string device_;
  std::set<std::string> tops_;
  std::map<std::string, Tree> trees_;
  std::set<std::pair<dev_t, ino_t>> seen_;
};

void addInstanceTrees(const std::string& root, const protocol::InstanceRef& ref,
                      RoomCounter& counter) {
  const auto& [service, index] = ref;
  const std::string of = fmt::format(" of {}/{}", service, index);
  counter.add("data" + of, paths::dataDir(root, service, index));
  if (const std::string home = paths::homeDir(root, service, index);
      withoutLinks(home).ends_with("/home"))
    counter.add("home" + of, home);
  counter.add("logs" + of, paths::logDir(root, service, index));
  counter.add("cores" + of, paths::coreDir(root, service, index));
  if (struct stat info{}; ::stat(paths::coreDir(root, service, index).c_str(), &info) == 0)
    counter.add("temporary files of " + service, paths::accountDir(root, info.st_uid));
  const std::string dir = paths::instanceDir(root, service, index);
  for (const std::string& name : entriesAt(dir))
    if (name.starts_with("data.")) counter.add("copies of the data" + of, paths::join(dir, name));
  for (const StoragePlace& place : readStorageRecord(root, ref).places)
    if (place.is_mount && !place.inside.empty())
      counter.add(fmt::format("mount {}{}", place.path, of), place.path);
}

}  // namespace

protocol::DiskRoom measureRoom(const std::string& root, const std::string& path) {
  const std::string real = withoutLinks(root);
  RoomCounter counter(path.empty() ? real : path);
  for (const protocol::InstanceRef& ref : instancesOnDisk(real))
    addInstanceTrees(real, ref, counter);
  for (const std::string& service : entriesAt(paths::servicesDir(real)))
    counter.add("releases of " + service, paths::serviceDir(real, service));
  counter.add("images of several services", paths::sharedImagesDir(real));
  counter.add("writable layers of containers", paths::containersDir(real));
  counter.add("clusterctl's own files", real);

  const std::vector<RoomUse> uses = counter.count();
  protocol::DiskRoom room;
  for (const RoomUse& use : uses) {
    size_t larger = 0;
    size_t with_more_files = 0;
    for (const RoomUse& other : uses) {
      larger += std::pair(other.bytes, &other) > std::pair(use.bytes, &use) ? 1U : 0U;
      with_more_files += std::pair(other.files, &other) > std::pair(use.files, &use) ? 1U : 0U;
    }
    if (std::min(larger, with_more_files) < kLargestUses) room.uses.push_back(use);
  }
  return room;
}

}  // namespace cctl::shim

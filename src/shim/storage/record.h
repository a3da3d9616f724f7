// The storage record of an instance: every place that holds its data, as it was last seen. Records
// are with the shim's state, so they stay when a disk is missing.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "protocol/backup_state.h"
#include "protocol/messages.h"

namespace cctl::shim {

struct OwnerIds {
  uint32_t uid = 0;
  uint32_t gid = 0;
  bool operator==(const OwnerIds&) const = default;
};

// The data directory, a volume, a path of `mounts`, or a file system below one of these.
struct StoragePlace {
  std::string path{};
  std::string inside{};   // where a container writes to it; empty if none does
  bool is_mount = false;  // it is, or lies below, a path of `mounts`
  bool is_disk = false;   // it is a file system below another place
  bool in_use = true;     // false: the spec no longer has it
  bool created = false;   // of a mount: clusterctl creates it, or has done so

  // Device numbers are not noted, because they can change at a boot.
  uint64_t inode = 0;         // 0: it does not exist
  int64_t born = 0;           // in ns, since inodes are reused; 0 if the file system lacks it
  bool own_mount = false;     // it is not on the mount of the shim's state
  std::string mount_point{};  // of that other mount
  bool has_files = false;     // on a persistent file system

  // While its files change their owner: all who may own some of them, the original owner first.
  std::vector<OwnerIds> former_owners{};

  bool isVolume() const { return !is_mount && !is_disk && !inside.empty(); }
  bool operator==(const StoragePlace&) const = default;
};
using StoragePlaces = std::vector<StoragePlace>;

StoragePlace* findPlace(StoragePlaces& places, const std::string& path);
const StoragePlace* findPlace(const StoragePlaces& places, const std::string& path);

struct StorageRecord {
  bool stateful = false;
  StoragePlaces places{};  // the data directory is the first
  std::string application{};
  std::string user{};    // of the spec for which the owners were last set
  uint32_t uid = 0;      // that this user had
  bool is_root = false;  // that user is known to be root, which writes without owning the directory
  std::vector<std::string> imported{};  // directories that still have the owners of an archive

  std::string missing_disk{};  // what its last start went without
  std::string moved_to{};      // the outdated copy, after the instance has left this host
  protocol::BackupRecord backup{};
  bool had_sqlite = false;  // at a dump; the database may have been deleted since

  bool operator==(const StorageRecord&) const = default;
};

bool hasStorageRecord(const std::string& root, const protocol::InstanceRef& ref);
// Without a file, it has only an unused data directory. A damaged file still shows that there was
// data.
StorageRecord readStorageRecord(const std::string& root, const protocol::InstanceRef& ref);
// Under a lock, which `edit` must not hold for long. It writes only if the record changes.
[[nodiscard]] Result<void> editStorageRecord(const std::string& root,
                                             const protocol::InstanceRef& ref,
                                             const std::function<void(StorageRecord&)>& edit);

// All that have a directory on this host, also those that were removed.
std::vector<protocol::InstanceRef> instancesOnDisk(const std::string& root);

}  // namespace cctl::shim

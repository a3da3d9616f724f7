#include "shim/storage/record.h"

#include <fcntl.h>
#include <sys/file.h>

#include <algorithm>
#include <cerrno>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/names.h"
#include "protocol/backup_fields.h"
#include "protocol/define.h"

namespace cctl::shim {

// Version 0.4.0 wrote only the identity of the data directory.
struct RecordFile {
  int format = 1;
  StoragePlace data{};
  StorageRecord record{};
};

CCTL_DESCRIBE(OwnerIds) { v("uid", m.uid), v("gid", m.gid); }
CCTL_DESCRIBE(StoragePlace) {
  v("path", m.path), v.maybe("inside", m.inside), v.maybe("mount", m.is_mount);
  v.maybe("disk", m.is_disk), v("in_use", m.in_use), v.maybe("created", m.created);
  v("inode", m.inode), v("born", m.born), v.maybe("own_mount", m.own_mount);
  v.maybe("mount_point", m.mount_point), v("has_files", m.has_files);
  v.maybe("former_owners", m.former_owners);
}
CCTL_DESCRIBE(RecordFile) {
  v("format", m.format), v("inode", m.data.inode), v("born", m.data.born);
  v("own_mount", m.data.own_mount), v.maybe("places", m.record.places);
  v.maybe("stateful", m.record.stateful), v.maybe("application", m.record.application);
  v.maybe("user", m.record.user), v.maybe("uid", m.record.uid);
  v.maybe("root", m.record.is_root), v.maybe("imported", m.record.imported);
  v.maybe("missing_disk", m.record.missing_disk), v.maybe("moved_to", m.record.moved_to);
  v.maybe("backup", m.record.backup), v.maybe("had_sqlite", m.record.had_sqlite);
}

const StoragePlace* findPlace(const StoragePlaces& places, const std::string& path) {
  const auto found = std::ranges::find(places, path, &StoragePlace::path);
  return found == places.end() ? nullptr : &*found;
}

StoragePlace* findPlace(StoragePlaces& places, const std::string& path) {
  const auto found = std::ranges::find(places, path, &StoragePlace::path);
  return found == places.end() ? nullptr : &*found;
}

bool hasStorageRecord(const std::string& root, const protocol::InstanceRef& ref) {
  return exists(paths::dataNoteFile(root, ref.service, ref.index));
}

StorageRecord readStorageRecord(const std::string& root, const protocol::InstanceRef& ref) {
  const std::string data_dir = paths::dataDir(root, ref.service, ref.index);
  const auto text = readFile(paths::dataNoteFile(root, ref.service, ref.index));
  if (!text && text.error().code == Code::kNotFound) return {.places = {{.path = data_dir}}};
  RecordFile file = parseJson(text.value_or(""))
                        .and_then(protocol::decodeFields<RecordFile>)
                        .value_or(RecordFile());
  if (file.format != 1) file = {};
  if (!file.record.places.empty()) return file.record;
  file.data.path = data_dir;
  file.data.has_files = true;
  return {.stateful = true, .places = {file.data}};
}

Result<void> editStorageRecord(const std::string& root, const protocol::InstanceRef& ref,
                               const std::function<void(StorageRecord&)>& edit) {
  const std::string dir = paths::shimStateDir(root);
  CCTL_CHECK(makeDirs(dir, 0700));
  CCTL_TRY(const Fd lock, openFile(dir, O_RDONLY | O_DIRECTORY));
  if (::flock(lock.get(), LOCK_EX) != 0) return failErrno(errno, dir);
  const StorageRecord before = readStorageRecord(root, ref);
  RecordFile file{.record = before};
  edit(file.record);
  if (file.record == before) return {};
  file.data = file.record.places.front();
  // After a loss of power, the record must not name a directory that never reached the disk.
  if (file.data.inode != 0 && file.data.inode != before.places.front().inode)
    CCTL_CHECK(syncDir(paths::instanceDir(root, ref.service, ref.index)));
  return replaceFile(paths::dataNoteFile(root, ref.service, ref.index),
                     protocol::encodeFields(file) + "\n", 0600);
}

std::vector<protocol::InstanceRef> instancesOnDisk(const std::string& root) {
  const std::vector<std::string> none;
  std::vector<protocol::InstanceRef> refs;
  for (const std::string& service : listDir(paths::servicesDir(root)).value_or(none))
    for (const std::string& index : listDir(paths::instancesDir(root, service)).value_or(none))
      if (const auto id = parseInstanceId(paths::join(service, index)))
        refs.push_back({service, id->index});
  return refs;
}

}  // namespace cctl::shim

#include "shim/control/data_copies.h"

#include <algorithm>
#include "base/cancel.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/backup/replacement.h"
#include "shim/container/layer_scan.h"
#include "shim/container/layer_seed.h"
#include "shim/data/archive.h"
#include "shim/data/lasting_files.h"
#include "shim/data/volumes_mark.h"
#include "shim/storage/home.h"
#include "shim/storage/mount_table.h"
#include "shim/storage/presence.h"
#include "shim/storage/staging.h"
#include "shim/storage/write_test.h"

namespace cctl::shim {
namespace {

constexpr size_t kMaxInspectedEntries = 2'000;
constexpr Millis kListInspectionTime{1'000};

std::vector<std::string> namesBelow(const std::string& dir) {
  return listDir(dir).value_or(std::vector<std::string>());
}

void addCopiesOf(const std::string& root, const protocol::InstanceRef& ref,
                 protocol::DataList& list) {
  const std::string dir = paths::instanceDir(root, ref.service, ref.index);
  const std::string prefix = paths::setAsideDataDir(root, ref.service, ref.index, "");
  for (const std::string& name : namesBelow(dir)) {
    const std::string path = paths::join(dir, name);
    if (path == paths::dataDir(root, ref.service, ref.index)) list.copies.push_back({ref});
    if (path.starts_with(prefix)) list.copies.push_back({ref, path.substr(prefix.size())});
  }
}

}  // namespace

protocol::DataList listDataCopies(const std::string& root, const std::string& service) {
  protocol::DataList list;
  for (const protocol::InstanceRef& ref : instancesOnDisk(root))
    if (service.empty() || ref.service == service) addCopiesOf(root, ref, list);
  const Deadline deadline = Deadline::in(kListInspectionTime);
  for (protocol::DataCopyRef& copy : list.copies) {
    if (deadline.passed()) break;
    auto info = inspectDataCopy(root, {.instance = copy.instance, .set_aside = copy.set_aside});
    if (info && !info->partial) copy.info = std::move(*info);
  }
  return list;
}

Result<protocol::DataInfo> inspectDataCopy(const std::string& root,
                                           const protocol::DataInfoRequest& request) {
  const auto& [service, index] = request.instance;
  if (request.set_aside.contains('/'))
    return fail(Code::kBadInput, "the tag of a copy cannot contain a slash");
  moveHomeIntoData(root, request.instance);
  CCTL_TRY(protocol::DataInfo info,
           inspectTree(request.set_aside.empty()
                           ? paths::dataDir(root, service, index)
                           : paths::setAsideDataDir(root, service, index, request.set_aside) + "/.",
                       request.whole ? SIZE_MAX : kMaxInspectedEntries));
  if (hasVolumes(root, request.instance)) info.outside_links.clear();
  CCTL_TRY(const CopyTarget to, copyTargetOf(root, request.instance, request.volume));
  addRoomForCopy(root, request.instance, to, info);
  const StorageRecord record = readStorageRecord(root, request.instance);
  info.is_noted = record.stateful;
  info.unwritable = whyBroken(paths::instanceDir(root, service, index));
  const std::string data = withoutLinks(paths::dataDir(root, service, index));
  info.is_read_only = isOnReadOnlyDisk(data) && mountsBelow(readMountTable(), data).empty();
  info.is_unknown = record.backup.epoch == 0 && record.imported.empty();
  if (request.set_aside.empty()) info.storage = examineStorage(root, request.instance, request.use);
  const std::string instance = fmt::format("{}/{}", service, index);
  info.layer_databases = layerDatabasesOf(root, instance);
  info.has_sqlite =
      request.finds_sqlite && (record.had_sqlite || !findDatabases(to.dir + "/.").empty());
  if (!request.lasting.empty()) {
    CCTL_TRY(
        info.lasting_files,
        findLastingFiles(paths::dataDir(root, service, index), request.lasting, request.skipped,
                         request.ignores_debris ? Debris::kIgnored : Debris::kCounts));
  }
  if (isRestoreIncomplete(root, request.instance))
    info.storage.absent = "a restore is in progress, or is being undone";
  return info;
}

}  // namespace cctl::shim

#include "ops/commands/restore_source.h"

#include "model/render/repository.h"
#include "ops/backup/backup_origin.h"
#include "ops/backup/backups.h"
#include "ops/backup/restore_plan.h"
#include "ops/plan/targets.h"

namespace cctl::ops {
namespace {

// A backup would write to the repository that --from only reads, unless this cluster does so
// anyway.
Result<int> epochAfterRestoreFrom(Operation& operation, const RunSetting& setting,
                                  const Placed& target, const RepositoryName& from,
                                  const std::string& origin) {
  CCTL_TRY(const protocol::SnapshotList own, listSnapshots(operation, setting, target));
  if (from.cluster != setting.inventory->cluster ||
      from.instance != repositoryOwner(*setting.manifest, target.instance) ||
      (!origin.empty() && std::ranges::count(own.snapshots, origin, &BackupSnapshot::origin) > 0))
    return own.epoch + 1;
  operation.warnOnce(target.instance.text(),
                     "will not be backed up, because --from names its own repository; a "
                     "cluster with another name has its own");
  return 0;
}

// A copy of a manifest also has the original's password, so nothing else would stop its `load`.
Result<void> checkLoadSparesSource(Operation& operation, const RunSetting& setting,
                                   const Placed& target, const RepositoryName& from) {
  if (!mayLoadIntoNeighbour(*setting.manifest)) return {};
  const std::string danger = fmt::format(
      "its `load` does not get {{{{port.{}}}}}, and could overwrite the live data of {}/{}",
      setting.manifest->ports.front().name, from.cluster, repositoryPath(from.instance));
  if (from.cluster != setting.inventory->cluster) {
    operation.warnOnce(target.instance.text(),
                       fmt::format("{}, if that also runs on {}", danger, target.host));
    return {};
  }
  CCTL_TRY(const Desired source, readDesired(operation.registers, from.instance.service));
  for (const Placed& one : placementOf(from.instance.service, source))
    if (one.host == target.host && one.instance != target.instance)
      return fail(
          Code::kRefused,
          "{} was not restored: {} on {}\npass that port in `load` or `env`, or place it on "
          "another host; then run 'clusterctl apply {}'",
          target.instance, danger, target.host, target.instance.service);
  return {};
}

}  // namespace

Result<FoundSource> findRestoreSource(Operation& operation, const RunSetting& setting,
                                      const Placed& target, const RestoreDataRequest& request) {
  const InstanceId& id = target.instance;
  const BackupSettings& backup = *setting.manifest->backup;
  const RepositoryName from = request.from.value_or(
      RepositoryName{setting.inventory->cluster, repositoryOwner(*setting.manifest, id)});
  CCTL_TRY(const Repository repository, renderRepository(backup.repository, from.cluster,
                                                         from.instance, setting.context->secrets));
  CCTL_TRY(const protocol::SnapshotList list,
           listSnapshots(operation, target, {repository, request.snapshot}));
  CCTL_TRY(const std::string origin, findBackupOrigin(operation));
  const std::string name = request.from
                               ? fmt::format("{}/{}", from.cluster, repositoryPath(from.instance))
                               : repositoryPath(from.instance);
  CCTL_TRY(const BackupSnapshot snapshot,
           chooseSnapshot(name, list.snapshots, origin, request.snapshot));
  CCTL_CHECK(checkSnapshotFits(id, *setting.manifest, snapshot));
  FoundSource found{{.snapshot = snapshot, .epoch = list.epoch + 1, .instance = id},
                    {.instance = operation.ref(id),
                     .repository = repository,
                     .snapshot = snapshot,
                     .volume = backup.volume}};
  for (const auto& [secret, value] : setting.context->secrets)
    if (snapshot.secret_marks.contains(secret)) found.preparation.secrets[secret] = value;
  if (request.from) {
    if (snapshot.is_dump)
      CCTL_CHECK(checkLoadSparesSource(operation, setting, target, *request.from));
    found.source.repository = repository;
    CCTL_TRY(found.source.epoch, epochAfterRestoreFrom(operation, setting, target, from, origin));
  } else if (!snapshot.origin.empty() && snapshot.origin != origin) {
    operation.warnOnce(
        id.text(),
        fmt::format("the snapshot is of another cluster of this name (origin {}), and this one "
                    "will write to the same repository; for a drill, add --from {}/{}",
                    snapshot.origin, from.cluster, repositoryPath(from.instance)));
  }
  return found;
}

}  // namespace cctl::ops

#include "ops/backup/backup_listing.h"

#include "model/render/repository.h"
#include "ops/backup/backup_origin.h"
#include "ops/backup/backups.h"
#include "ops/core/observe.h"
#include "ops/plan/targets.h"
#include "ops/rendering/deployed.h"
#include "ops/rendering/render_context.h"
#include "ops/serving/replica_members.h"

namespace cctl::ops {
namespace {

// Asks a host for the snapshots. It must be one that may run the service, because it gets the
// repository's secrets.
Result<BackupSnapshots> snapshotsOf(Operation& operation, const Desired& desired,
                                    const Placed& where) {
  const InstanceId& id = where.instance;
  CCTL_TRY(RunSetting setting, deployedSetting(operation, id.service, deployedTarget(desired)));
  if (!setting.manifest->backup) return {};
  CCTL_TRY(setting, withDeployedContext(operation, setting, {}));
  const Inventory& inventory = operation.inventory();
  const Manifest* today = inventory.findService(id.service);
  std::vector<HostName> hosts =
      eligibleHosts(inventory, today != nullptr ? *today : *setting.manifest);
  if (inventory.findHost(where.host) != nullptr) hosts.insert(hosts.begin(), where.host);
  for (const HostName& host : hosts)
    if (operation.fleet.await(host))
      return listSnapshots(operation, setting, {id, host}).transform([](const auto& list) {
        return list.snapshots;
      });
  return fail(Code::kUnreachable, "cannot read the backups of {}: no host of its `place` answers",
              id);
}

Result<std::vector<InstanceBackups>> backupsOfService(Operation& operation, const ServiceName& name,
                                                      const Manifest& manifest,
                                                      const std::string& origin) {
  std::vector<InstanceBackups> all;
  CCTL_TRY(const Snapshot seen, observeService(operation, name));
  if (seen.desired.spec_digest.empty()) return all;
  for (const Placed& where : placementOf(name, seen.desired)) {
    if (manifest.isReplicaSet()) {
      all.push_back({{repositoryOwner(manifest, where.instance), where.host},
                     backupOfReplicaSet(reportsOf(membersOf(seen))),
                     snapshotsOf(operation, seen.desired, where),
                     origin});
      break;
    }
    const protocol::InstanceStatus* status = seen.current(where.host, where.instance.index);
    all.push_back({where, status != nullptr ? status->backup : std::nullopt,
                   snapshotsOf(operation, seen.desired, where), origin});
  }
  return all;
}

}  // namespace

Result<std::vector<InstanceBackups>> listBackups(Operation& operation, const std::string& service) {
  std::vector<InstanceBackups> all;
  if (!operation.inventory().backups) return all;
  CCTL_TRY(const ServiceMap* deployed, servicesAsDeployed(operation));
  CCTL_TRY(const std::string origin, findBackupOrigin(operation));
  std::vector<ServiceName> services;
  for (const auto& [name, manifest] : *deployed)
    if (manifest.backup && (service.empty() || name.str() == service)) services.push_back(name);
  // Each listing runs restic on a host.
  constexpr size_t kListingsAtOnce = 8;
  std::vector<Result<std::vector<InstanceBackups>>> found(services.size());
  operation.runtime().forEach(services.size(), kListingsAtOnce, [&](size_t i) {
    Operation own = operation;
    found[i] = backupsOfService(own, services[i], deployed->at(services[i]), origin);
  });
  for (const auto& one : found) {
    CCTL_CHECK(one);
    all.append_range(*one);
  }
  return all;
}

}  // namespace cctl::ops

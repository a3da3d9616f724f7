#include "ops/backup/restore_plan.h"

#include "base/split.h"
#include "model/core/sqlite_dump.h"
#include "model/render/member_uses.h"
#include "model/render/render.h"
#include "ops/advice/remedies.h"
#include "ops/data/storage_warnings.h"

namespace cctl::ops {
namespace {

// Empty if the deployed manifest can use the snapshot.
std::string whySnapshotDoesNotFit(const BackupSnapshot& snapshot, const Manifest& manifest) {
  if (snapshot.is_dump)
    return manifest.backup->load.empty() ? "it is a dump, and `backup` has no `load`" : "";
  if (manifest.isReplicaSet())
    return "it has files, and a service with `primary` can load only a dump";
  if (snapshot.volumes.empty() && manifest.container) return "it was made without an image";
  const auto is_unknown = [&](const std::string& name) {
    return !manifest.container || !manifest.container->volumes.contains(name);
  };
  const auto unknown = std::ranges::find_if(snapshot.volumes, is_unknown);
  // Refuse only if the volume may have been renamed. One that was just removed does no harm.
  const bool may_be_renamed = !manifest.container || !volumesKeptBy(snapshot, manifest).empty();
  return unknown != snapshot.volumes.end() && may_be_renamed
             ? fmt::format("the service no longer has its volume {}", *unknown)
             : "";
}

bool hasLaterSnapshot(const std::map<std::string, BackupSnapshot>& newest,
                      const std::string& origin, const BackupSnapshot& than) {
  return newest.contains(origin) && newest.at(origin).time > than.time;
}

// The newest snapshot of each cluster, by originName(). An origin that a cluster has used only
// before its present one is omitted.
std::map<std::string, BackupSnapshot> newestOfEachCluster(const BackupSnapshots& all) {
  std::map<std::string, BackupSnapshot> newest;
  for (const BackupSnapshot& one : all) newest[originName(one.origin)] = one;
  for (const BackupSnapshot& one : all) {
    const std::string origin = originName(one.origin);
    if (newest.contains(origin) && one.former_origin != origin &&
        !hasLaterSnapshot(newest, one.former_origin, newest.at(origin)))
      newest.erase(one.former_origin);
  }
  return newest;
}

std::set<std::string> portsKnownToLoad(const Manifest& manifest) {
  std::vector<TemplateText> texts = manifest.backup.value_or(BackupSettings()).load;
  for (const auto& [name, text] : manifest.env) texts.push_back(text);
  return membersNamedIn(texts, "port");
}

}  // namespace

Result<BackupSnapshot> chooseSnapshot(const std::string& name, BackupSnapshots list,
                                      const std::string& origin, const std::string& id) {
  if (id.empty()) std::erase_if(list, std::mem_fn(&BackupSnapshot::is_before_restore));
  if (list.empty() && id.empty())
    return fail(Code::kRefused,
                "{} has no snapshot; check the cluster's name and `backups.repository`", name);
  if (!id.empty() && list.size() != 1)
    return fail(Code::kUsage, "{} has {} snapshot {}; {}", name,
                list.empty() ? "no complete" : "more than one", id,
                remediesText({commandStep(
                    "List them", fmt::format("data list {}", splitAt(name, "/").rbegin()[1]))}));
  const std::map<std::string, BackupSnapshot> newest = newestOfEachCluster(list);
  // Take this cluster's newest snapshot, unless a later one has no origin. That may be its own too,
  // because a move or a restore by version 0.5.0 drops the origin.
  if (newest.contains(origin) && !hasLaterSnapshot(newest, originName(""), newest.at(origin)))
    return newest.at(origin);
  if (newest.size() == 1) return newest.begin()->second;
  std::string candidates;
  for (const auto& [from, one] : newest)
    candidates +=
        fmt::format("\n  --snapshot {}  of {}, version {}; origin {}, with snapshots since {}",
                    one.shortId(), formatTime(one.time), one.version, from,
                    formatTime(std::ranges::find(list, one.origin, &BackupSnapshot::origin)->time));
  return fail(Code::kRefused,
              "{} has snapshots of {} origins, as after a drill; choose the newest of one:{}", name,
              newest.size(), candidates);
}

Result<void> checkSnapshotFits(const InstanceId& instance, const Manifest& manifest,
                               const BackupSnapshot& snapshot) {
  const std::string why = whySnapshotDoesNotFit(snapshot, manifest);
  if (why.empty()) return {};
  return fail(Code::kRefused,
              "{}: snapshot {} cannot be restored: {}; first deploy a manifest like the one of {}",
              instance, snapshot.shortId(), why, formatTime(snapshot.time));
}

std::vector<std::string> volumesKeptBy(const BackupSnapshot& snapshot, const Manifest& manifest) {
  std::vector<std::string> kept;
  if (!manifest.container || !manifest.backup) return kept;
  for (const auto& [name, inside] : manifest.container->volumes)
    if (snapshot.is_dump ? name != manifest.backup->volume
                         : std::ranges::count(snapshot.volumes, name) == 0)
      kept.push_back(name);
  return kept;
}

bool restoreKeepsFiles(const BackupSnapshot& snapshot, const Manifest& manifest) {
  std::vector<std::string> dump;
  if (snapshot.is_dump && manifest.backup)
    std::ranges::transform(manifest.backup->dump, std::back_inserter(dump), &TemplateText::text);
  return isSqliteDump(dump) || !volumesKeptBy(snapshot, manifest).empty();
}

std::vector<std::string> storageWithoutBackup(const Manifest& manifest) {
  std::vector<std::string> places;
  if (!manifest.container) return places;
  if (!manifest.backup->dump.empty())
    for (const std::string& name : volumesKeptBy({.is_dump = true}, manifest))
      places.push_back("the volume " + name);
  for (const std::string& path : writtenMounts(manifest.container->mounts))
    places.push_back("the mount " + path);
  return places;
}

Manifest manifestForLoad(const Inventory& inventory, Manifest manifest) {
  manifest.health.live.reset();
  manifest.restart.policy = RestartPolicy::kNever;
  manifest.restart.memory.reset();
  manifest.stop.grace = std::max<Millis>(manifest.stop.grace, std::chrono::minutes(1));
  std::optional<BackupSettings> backup = std::exchange(manifest.backup, std::nullopt);
  const std::set<std::string> of_program =
      membersNamedIn(templateTexts(manifest, inventory.templates, DeployHooks::kSkip), "port");
  manifest.backup = std::move(backup);
  const std::set<std::string> of_load = portsKnownToLoad(manifest);
  for (Port& port : manifest.ports) {
    if (!port.fixed || port.socket) continue;
    if (manifest.hasPrivateNetwork())
      manifest.container->inside_ports.try_emplace(port.name, *port.fixed);
    if (manifest.hasPrivateNetwork() ||
        (of_program.contains(port.name) && of_load.contains(port.name)))
      port.fixed.reset();
  }
  return manifest;
}

bool mayLoadIntoNeighbour(const Manifest& manifest) {
  return !manifest.hasPrivateNetwork() && !manifest.ports.empty() &&
         portsKnownToLoad(manifest).empty();
}

}  // namespace cctl::ops

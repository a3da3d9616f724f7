#include "ops/data/data_presence.h"

#include <algorithm>

#include "ops/advice/refusals.h"
#include "ops/core/observe.h"
#include "ops/core/probe.h"
#include "ops/data/data_copy.h"
#include "ops/data/data_loss.h"
#include "ops/data/first_volumes.h"
#include "ops/data/layer_databases.h"
#include "ops/data/storage_warnings.h"
#include "ops/plan/ownership.h"
#include "protocol/storage_use.h"

namespace cctl::ops {
namespace {

// Where the plan starts a process or a hook, or reads data for a copy.
std::set<Placed> directoriesUsedBy(const Planned& planned) {
  const auto& [intent, snapshot, plan] = planned;
  Placement used = itemsOf<StartStep>(plan);
  if (intent.action == Action::kStart || intent.action == Action::kRestart ||
      (intent.action == Action::kDeploy && intent.manifest().hooks.pre_deploy &&
       intent.setting.version.str() != snapshot.desired.version))
    used = intent.reachable();
  std::erase_if(used, [&](const Placed& one) {
    const auto& handovers = planned.intent.handovers;
    return std::ranges::count(planned.intent.awaiting_restore, one) > 0 ||
           (handovers.contains(one.instance) && handovers.at(one.instance).restore);
  });
  for (const Move& move : itemsOf<CopyDataStep>(plan)) used.push_back({move.id, move.from});
  return {used.begin(), used.end()};
}

std::string withoutDataCommand(const Planned& planned, const Placed& where, bool can_start) {
  return fmt::format("'clusterctl {} --without-data'",
                     can_start ? "start " + where.instance.text()
                               : fmt::format("deploy {} {}", where.instance.service,
                                             planned.intent.setting.version));
}

Error dataIsAbsent(const Manifest& manifest, const Placed& where, const std::string& why,
                   bool is_deployed, const std::string& without_data) {
  if (manifest.isReplicaSet())
    return {Code::kRefused,
            fmt::format(
                "{} was not changed, because its data on {} is absent: {}\n{} starts it empty, and "
                "it then copies the data of the primary, if there is one",
                where.instance, where.host, why, without_data)};
  const bool can_restore = is_deployed && manifest.backup;
  return {Code::kRefused,
          fmt::format("{0} was not changed, because its data on {1} is absent: {2}\nbring the data "
                      "back, or restore a backup with 'clusterctl data {4} {0}{5}'; {3} starts it "
                      "with the directory as it is",
                      where.instance, where.host, why, without_data,
                      can_restore ? "restore" : "import", can_restore ? " --if-lost" : "")};
}

Error dataIsAbsent(const Planned& planned, const Placed& where, const std::string& why) {
  const Desired& desired = planned.snapshot.desired;
  const bool can_start =
      planned.intent.action != Action::kDeploy ||
      (isPlacedOn(desired, where.instance.index, where.host) && !desired.spec_digest.empty());
  return dataIsAbsent(planned.intent.manifest(), where, why, can_start,
                      withoutDataCommand(planned, where, can_start));
}

std::string renameCommand(const std::string& from, const std::string& to) {
  if (!to.contains("/instances/") &&
      !to.starts_with(from + "/"))  // a mount, whose parent may be missing
    return fmt::format("mkdir -p -m 700 {} && mv -T {} {}", to.substr(0, to.rfind('/') + 1), from,
                       to);
  if (!to.starts_with(from + "/")) return fmt::format("mv -T {} {}", from, to);
  return fmt::format("mv -T {0} {0}.new && mkdir {0} && mv -T {0}.new {1}", from, to);
}

Result<void> protectFiles(const Operation& operation, const Intent& intent, const InstanceId& id,
                          const std::string& finding, const std::string& advice) {
  return refuseOrWarn(operation,
                      {fmt::format("for {}, {}", id, finding), "to keep them, " + advice},
                      intent.without_data);
}

Result<void> checkNotDisplaced(const Operation& operation, const Planned& planned,
                               const Placed& where, const protocol::StorageVerdict& storage) {
  return protectFiles(
      operation, planned.intent, where.instance,
      fmt::format("on {} the empty {} would take the place of {}, which has files", where.host,
                  storage.displaced_by, storage.displaced),
      fmt::format("undo that change of the manifest; or stop the instance, run `{}` there as root, "
                  "deploy again and start "
                  "it\n{} goes on with the empty volume, and deletes nothing",
                  renameCommand(storage.displaced, storage.displaced_by),
                  withoutDataCommand(planned, where, planned.intent.action != Action::kDeploy)));
}

// Whether it matters if the files in its volumes are left behind.
bool keepsVolumes(const Intent& intent) {
  const std::optional<ContainerSettings>& container = intent.manifest().container;
  if (!intent.isRollout() || (container && container->discards_data)) return false;
  return intent.stateful || intent.manifest().stateful ||
         (intent.action == Action::kDeploy && container &&
          !(container->volumes.empty() &&
            std::ranges::none_of(container->mounts, &HostMount::create)));
}

// The advice for data whose path has changed. A dump can be loaded at any path, but a backup of
// files is restored to the old one.
std::string stepsToShift(const Manifest& manifest, const InstanceId& id,
                         const protocol::ShiftedPlace& place) {
  if (manifest.backup && !manifest.backup->dump.empty())
    return fmt::format(
        "stop its clients, run 'clusterctl data backup {1}' and 'clusterctl stop {0}', deploy, and "
        "then 'clusterctl data restore {0}'",
        id, id.service);
  const std::string move =
      place.from.starts_with(place.to + "/")
          ? fmt::format(
                "run `cd {0} && mkdir .new && find . -mindepth 1 -maxdepth 1 ! -name .new -exec mv "
                "-t .new {{}} + && chown --reference=. .new && chmod --reference=. .new && mkdir "
                "-p .{1} && mv -T .new .{1}` there as root",
                place.path, place.from.substr(place.to.size()))
          : "move the files to where the program looks";
  return fmt::format("run 'clusterctl stop {}', {}, deploy, and start it", id, move);
}

// Refuses a changed path that names an empty directory beside the data. It allows that for a
// stopped instance, which an operator can still fill, and for another image, which may keep its
// data elsewhere.
Result<void> checkNotShifted(const Operation& operation, const Planned& planned,
                             const Placed& where, const protocol::ShiftedPlace& place) {
  const Intent& intent = planned.intent;
  const Desired& desired = planned.snapshot.desired;
  const bool is_stopped =
      isStopped(desired, where.instance.index) && !intent.handovers.contains(where.instance);
  const bool is_elsewhere =
      !place.from.starts_with(place.to + "/") && !place.to.starts_with(place.from + "/");
  const bool may_follow = intent.action != Action::kDeploy || intent.isRollback() ||
                          intent.setting.version.str() != desired.version;
  if ((is_elsewhere && may_follow) ||
      (is_stopped && (place.may_be_rearranged || intent.action == Action::kDeploy)))
    return {};
  return protectFiles(
      operation, intent, where.instance,
      fmt::format(
          "its files in {} on {} would move from {} to {}, where the program would find no data",
          place.path, where.host, place.from, place.to),
      fmt::format("undo that change; or {}\nif the program does look there, {} goes on, and "
                  "deletes nothing",
                  stepsToShift(intent.manifest(), where.instance, place),
                  withoutDataCommand(planned, where, intent.action != Action::kDeploy)));
}

Result<protocol::DataInfo> examine(Operation& operation, const Placed& where,
                                   const protocol::StorageUse& use) {
  auto found =
      inspectData(operation, where.host, {.instance = operation.ref(where.instance), .use = use});
  if (found) return found;
  if (found.error().code == Code::kTimeout) found.error().code = Code::kUnreachable;
  return fail(
      found.error().context(fmt::format("cannot examine the storage of {}", where.instance)));
}

// A host names only the first place with each fault. This asks it again without that place, which
// `place_of` takes from a verdict, until it names none.
template <typename PlaceOf>
std::vector<protocol::StorageVerdict> verdictsByPlace(Operation& operation, const Placed& where,
                                                      protocol::StorageUse use,
                                                      protocol::StorageVerdict verdict,
                                                      const PlaceOf& place_of) {
  std::vector<protocol::StorageVerdict> all;
  for (std::string path = place_of(verdict); !path.empty(); path = place_of(verdict)) {
    all.push_back(verdict);
    if (std::erase_if(use.mounts, [&](const HostMount& one) { return one.host == path; }) == 0 &&
        use.volumes.erase(path.substr(path.rfind('/') + 1)) == 0)
      break;
    verdict = examine(operation, where, use).value_or(protocol::DataInfo()).storage;
  }
  return all;
}

Result<void> checkVolumesKept(Operation& operation, const Planned& planned, const Placed& where,
                              const protocol::StorageUse& use,
                              const protocol::StorageVerdict& storage) {
  Refusals refusals;
  std::set<std::string> displaced;
  const auto displacing = [](const auto& of) { return of.displaced_by; };
  for (const auto& one : verdictsByPlace(operation, where, use, storage, displacing))
    if (displaced.insert(one.displaced).second)
      refusals.add(checkNotDisplaced(operation, planned, where, one));
  const auto shifted = [](const auto& of) { return of.shifted ? of.shifted->path : ""; };
  for (const auto& one : verdictsByPlace(operation, where, use, storage, shifted))
    refusals.add(checkNotShifted(operation, planned, where, *one.shifted));

  std::set<std::string> left(storage.left.begin(), storage.left.end());
  // Ignore mounts, because the source of a move was not asked about them.
  if (const auto& container = planned.intent.manifest().container)
    for (const HostMount& mount : container->mounts) left.erase(mount.host);
  left.merge(displaced);
  if (!left.empty() && planned.intent.isRollback() && planned.intent.stateful &&
      planned.intent.setting.version.str() == planned.snapshot.desired.version &&
      planned.snapshot.desired.rolling_to.empty())
    refusals.add(
        fail(Code::kRefused,
             "{} was not changed, because it would run without its files in {} on {}; undo the "
             "other settings in its manifest, and run 'clusterctl apply {}'",
             where.instance, fmt::join(left, ", "), where.host, where.instance.service));
  else if (!left.empty())
    operation.warnOnce(where.instance.text(),
                       fmt::format("no volume has these files any more, which stay on {}: {}",
                                   where.host, fmt::join(left, ", ")));
  return refusals.result();
}

// Warns that a move does not copy the `paths` of this key. Returns whether to examine them.
Result<bool> announceUncopied(Operation& operation, const Planned& planned, const Move& move,
                              std::string_view key, const std::vector<std::string>& paths) {
  operation.warnOnce(move.id.text(),
                     fmt::format("a move does not copy `{}`, so it gets what {} has in {}", key,
                                 move.to, fmt::join(paths, ", ")));
  if (planned.intent.without_data) return false;
  for (const HostName& name : {move.from, move.to}) {
    CCTL_TRY(const HostConnection* host, operation.fleet.await(name));
    if (host->asleep || host->bare) return false;
  }
  return true;
}

// Those of `paths` that have files on the source of the move.
Result<std::vector<std::string>> findFilesLeft(Operation& operation, const Move& move,
                                               const protocol::StorageUse& use,
                                               std::vector<std::string> paths) {
  if (paths.empty()) return paths;
  CCTL_TRY(const auto source, examine(operation, {move.id, move.from}, use));
  std::erase_if(paths, [&](const std::string& path) {
    return !std::ranges::contains(source.storage.filled, path) &&
           source.storage.displaced_by != path;
  });
  return paths;
}

// The advice is a deploy, because neither `drain` nor `migrate` moves a stopped instance.
std::string describeFilesLeft(const Move& move) {
  return fmt::format(
      "its files would stay on {2}\nto keep them, mount them on {1} too; or run 'clusterctl stop "
      "{0}', copy them, deploy with a `place` that has {1} instead of {2}, and start it",
      move.id, move.to, move.from);
}

// Refuses a move if a mount has files on the source and none on the target. One that has files on
// both is shared storage. The source is asked only if that matters, because its disk may hang.
Result<void> checkMountsFollow(Operation& operation, const Planned& planned, const Move& move) {
  const protocol::StorageUse use =
      protocol::storageUseOf(planned.intent.manifest().container, true);
  std::vector<std::string> paths = writtenMounts(use.mounts);
  if (paths.empty()) return {};
  CCTL_TRY(const bool examines, announceUncopied(operation, planned, move, "mounts", paths));
  if (!examines) return {};
  CCTL_TRY(const auto target, examine(operation, {move.id, move.to}, use));
  for (const std::string& path : target.storage.filled) std::erase(paths, path);
  CCTL_TRY(paths, findFilesLeft(operation, move, use, paths));
  Refusals refusals;
  for (const std::string& path : paths)
    refusals.add(fail(Code::kRefused,
                      "{} was not moved, because its mount {} is empty on {}, and {}\n"
                      "--without-data goes on with the empty mount, and still copies the volumes",
                      move.id, path, move.to, describeFilesLeft(move)));
  return refusals.result();
}

// Refuses a move if an absolute `workdir` outside the shim's directories has files on the source.
// Files on the target prove nothing, because a home directory has some everywhere.
Result<void> checkWorkdirFollows(Operation& operation, const Planned& planned, const Move& move) {
  const Manifest& manifest = planned.intent.manifest();
  const protocol::InstanceStatus* status = planned.snapshot.current(move.from, move.id.index);
  if (manifest.container || !manifest.workdir || status == nullptr) return {};
  CCTL_TRY(const auto spec, generationOn(operation, {move.id, move.from}, status->generation));
  CCTL_TRY(const HostConnection* host, operation.fleet.await(move.from));
  const std::string& workdir = spec.workdir;
  if (!workdir.starts_with('/') || workdir == "/" || workdir.starts_with(host->root + "/"))
    return {};
  protocol::StorageUse use = protocol::storageUseOf(manifest.container, true);
  HostMount& mount = use.mounts.emplace_back();  // a shim surveys only mounts
  mount.host = mount.inside = workdir;
  std::vector<std::string> paths = writtenMounts(use.mounts);
  if (paths.empty()) return {};
  CCTL_TRY(const bool examines, announceUncopied(operation, planned, move, "workdir", paths));
  if (!examines) return {};
  CCTL_TRY(paths, findFilesLeft(operation, move, use, paths));
  if (paths.empty()) return {};
  return fail(Code::kRefused,
              "{} was not moved, because its workdir {} is not copied to {}, and {}\n"
              "--without-data goes on with the workdir that is there, as for NFS, and still copies "
              "the data directory",
              move.id, workdir, move.to, describeFilesLeft(move));
}

// A service that `place` ties to one host keeps data in its mounts, also without `stateful`.
Result<void> checkTiedMountsFollow(Operation& operation, const Planned& planned) {
  const Intent& intent = planned.intent;
  const Manifest& manifest = intent.manifest();
  if (intent.action != Action::kDeploy || !manifest.container ||
      manifest.container->discards_data || manifest.place.hosts.size() != 1)
    return {};
  for (const Move& move : planned.moves())
    if (planned.snapshot.current(move.from, move.id.index) != nullptr && !intent.skips(move.to))
      CCTL_CHECK(checkMountsFollow(operation, planned, move));
  return {};
}

Result<void> checkRestoredFilesFit(Operation& operation, const Planned& planned) {
  const Intent& intent = planned.intent;
  if (intent.setting.version.str() != planned.snapshot.desired.version) return {};
  for (const Move& move : itemsOf<RestoreDataStep>(planned.plan)) {
    if (!intent.manifest().container || intent.handovers.at(move.id).restore->snapshot.is_dump)
      continue;
    protocol::StorageUse use = protocol::storageUseOf(intent.manifest().container, true);
    use.named_paths = storagePathsNamedBy(*intent.setting.inventory, intent.manifest());
    if (const auto found = examine(operation, {move.id, move.to}, use);
        found && found->storage.shifted)
      CCTL_CHECK(checkNotShifted(operation, planned, {move.id, move.to}, *found->storage.shifted));
  }
  return {};
}

}  // namespace

Result<Placement> checkDataPresent(Operation& operation, const Planned& planned) {
  const Intent& intent = planned.intent;
  const bool stateful = intent.stateful || intent.manifest().stateful;
  Refusals refusals;
  refusals.add(checkFirstVolumes(operation, planned));
  refusals.add(checkLayerDatabases(operation, planned));
  refusals.add(checkRestoredFilesFit(operation, planned));
  if (!stateful) refusals.add(checkTiedMountsFollow(operation, planned));
  Placement accepted;
  const std::set<Placed> used = directoriesUsedBy(planned);
  if (used.empty() || intent.manifest().isGuest() ||
      !(stateful || keepsVolumes(intent) || intent.without_data))
    return refusals.result().transform([] { return Placement(); });
  CCTL_TRY(const DataOwners owners, readDataOwners(operation.registers, intent.service()));
  for (const Placed& where : used) {
    const auto handover = intent.handovers.find(where.instance);
    const bool is_moved = handover != intent.handovers.end();
    const bool is_source = is_moved && handover->second.from == where.host;
    // Skip the target of a move, because the copy replaces what it has.
    const bool is_target = is_moved && !is_source;
    if (is_target && !intent.without_data) continue;
    CCTL_TRY(const HostConnection* host, operation.fleet.await(where.host));
    if (host->asleep) continue;  // only in a dry run
    protocol::StorageUse use = protocol::storageUseOf(intent.manifest().container, stateful);
    use.named_paths = storagePathsNamedBy(*intent.setting.inventory, intent.manifest());
    if (is_source) use.mounts.clear();
    CCTL_TRY(const auto found, examine(operation, where, use));
    if (intent.without_data && !is_source && !found.storage.absent.empty())
      accepted.push_back(where);
    if (is_target) continue;
    const std::string why = stateful ? whyDataIsAbsent(planned.snapshot, owners, where, found) : "";
    if (!why.empty() && !intent.without_data)
      refusals.add(fail(dataIsAbsent(planned, where, why)));
    else if (!why.empty())
      operation.warnOnce(
          where.instance.text(),
          fmt::format("goes on without the data that it had on {}: {}", where.host, why));
    if (keepsVolumes(intent))
      refusals.add(checkVolumesKept(operation, planned, where, use, found.storage));
  }
  for (const Move& move : itemsOf<CopyDataStep>(planned.plan))
    if (!intent.handovers.at(move.id).restore) {
      refusals.add(checkMountsFollow(operation, planned, move));
      refusals.add(checkWorkdirFollows(operation, planned, move));
    }
  CCTL_CHECK(refusals.result());
  return accepted;
}

Result<void> requireData(const Effects& effects, const Planned& planned) {
  Operation& operation = effects.operation();
  CCTL_TRY(Placement accepted, checkDataPresent(operation, planned));
  CCTL_CHECK(keepFilesForVolumes(operation, planned));
  // A replica set must run to be restored, so it may start empty. It gets no clients before the
  // restore.
  for (const Placed& one : itemsOf<StartStep>(planned.plan)) {
    if (std::ranges::count(planned.intent.awaiting_restore, one) == 0) continue;
    CCTL_TRY(
        const auto found,
        examine(operation, one, protocol::storageUseOf(planned.intent.manifest().container, true)));
    if (found.storage.absent.empty()) continue;
    operation.warnOnce(one.instance.text(),
                       "starts without the data that it had: " + found.storage.absent);
    accepted.push_back(one);
  }
  for (const auto& [id, host] : accepted)
    CCTL_CHECK(askHost(operation.fleet, host,
                       protocol::DataAcceptRequest{operation.ref(id), effects.caller()}));
  return {};
}

Result<void> checkDataPresent(Operation& operation, const Manifest& manifest, const Placed& where) {
  CCTL_TRY(const HostConnection* host, operation.fleet.await(where.host));
  if (!manifest.stateful || host->asleep) return {};
  CCTL_TRY(const Snapshot snapshot,
           observeService(operation, manifest.service, std::vector{where.host}));
  // its shim does this check
  if (snapshot.current(where.host, where.instance.index) != nullptr) return {};
  CCTL_TRY(const DataOwners owners, readDataOwners(operation.registers, manifest.service));
  CCTL_TRY(const auto found,
           examine(operation, where, protocol::storageUseOf(manifest.container, true)));
  const std::string why = whyDataIsAbsent(snapshot, owners, where, found);
  if (why.empty()) return {};
  return fail(dataIsAbsent(manifest, where, why, true,
                           fmt::format("'clusterctl start {} --without-data'", where.instance)));
}

void warnOfHalfFilledData(Operation& operation, const Placed& where) {
  const InstanceId& id = where.instance;
  const auto owners = readDataOwners(operation.registers, id.service);
  if (!owners || (owners->contains(id.index) && !owners->at(id.index).is_unused)) return;
  const auto found = inspectData(operation, where.host, {operation.ref(id)});
  if (!found || found->storage.filled.empty()) return;
  operation.warnOnce(
      id.text(),
      fmt::format("its failed first start leaves files on {} in {}; empty that before the next "
                  "deploy, if the program could take half-written files for its data",
                  where.host, fmt::join(found->storage.filled, ", ")));
}

}  // namespace cctl::ops

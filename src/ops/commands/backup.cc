#include "ops/commands/backup.h"

#include "model/config/rollback_spec.h"
#include "model/core/primary.h"
#include "model/place/rules.h"
#include "model/render/repository.h"
#include "ops/advice/remedies.h"
#include "ops/backup/backups.h"
#include "ops/backup/restore_plan.h"
#include "ops/change/finish.h"
#include "ops/checkout/inventory_commit.h"
#include "ops/commands/restore_checks.h"
#include "ops/commands/restore_replica_set.h"
#include "ops/commands/restore_source.h"
#include "ops/commands/rollback.h"
#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/plan/recovery.h"
#include "ops/plan/rollback_targets.h"
#include "ops/plan/targets.h"
#include "ops/rendering/deployed.h"
#include "ops/rendering/render_context.h"
#include "ops/serving/availability.h"
#include "ops/serving_checks/replica_set.h"
#include "ops/state/open_change.h"

namespace cctl::ops {
namespace {

Result<RunSetting> settingWithBackup(Operation& operation, const Target& target,
                                     const Desired& desired) {
  if (desired.spec_digest.empty() || desired.placement.empty() ||
      (target.index && !desired.placement.contains(*target.index)))
    return fail(Code::kUsage,
                "{} is not deployed; deploy it first. If it has snapshots and no data, it then "
                "waits for a restore",
                target);
  CCTL_TRY(RunSetting setting, deployedSetting(operation, target.service,
                                               target.index ? targetOf(desired, *target.index)
                                                            : deployedTarget(desired)));
  if (setting.manifest->backup) return setting;
  if (setting.manifest->isGuest())
    return fail(Code::kUsage, "{} uses the data of {}; name that service", target.service,
                setting.manifest->data_of);
  return fail(
      Code::kUsage,
      "{0} is deployed without `backup`; add that to its manifest, and run 'clusterctl apply {0}'",
      target.service);
}

// Without `count`, each host of `place` has its own instances. One can go only to a host that has
// taken the place of its own.
Result<Move> moveToSuccessor(const PlaceInput& input, const Placed& placed,
                             const std::optional<HostName>& to) {
  const Place& place = input.manifest.place;
  const HostChooser chooser(input, input.occupancy.placement(input.manifest.service));
  const bool is_replaced = chooser.checkHost(placed.host) == PlaceRule::kPlace;
  for (const HostName& host : eligibleHosts(input.inventory, input.manifest))
    if (is_replaced && to.value_or(host) == host && !chooser.checkHost(host))
      return Move{placed.instance, placed.host, host};
  return fail(
      Code::kRefused,
      "{} cannot leave {}; replace that host with {} in `place` in {}, and run this command again",
      placed.instance, placed.host, to ? to->str() : "another", place.where.file);
}

Result<RestoreChoice> chooseRestoreHost(Operation& operation, const Manifest& manifest,
                                        const Placed& placed, const std::optional<HostName>& to) {
  RestoreChoice choice{{placed.instance, placed.host, placed.host}};
  choice.abandons_host =
      operation.inventory().findHost(placed.host) == nullptr || !operation.fleet.await(placed.host);
  if (to ? *to == placed.host : !choice.abandons_host) return choice;
  CCTL_TRY(const AllDesired all, readAllDesired(operation.registers));
  CCTL_TRY(Occupancy occupancy, occupancyForMoves(operation, all, &manifest));
  if (!to) CCTL_CHECK(markUnreachable(operation, occupancy));
  CCTL_TRY(choice.move,
           manifest.place.count
               ? planMove(operation, occupancy, manifest, all.at(manifest.service), placed, to)
               : moveToSuccessor({operation.inventory(), manifest, occupancy}, placed, to));
  return choice;
}

std::string howToDeployEdits(const ServiceName& service) {
  return fmt::format(
      "a restore uses the deployed manifest, repository and secrets; 'clusterctl apply {} "
      "--skip-unreachable' deploys the inventory's",
      service);
}

// With the old `place`, the masters would take the instance back at a pipeline's next deploy. They
// get no other edit, because a restore deploys none.
Sent sentByRestore(Operation& operation, const RunSetting& deployed, const Manifest& now) {
  const Inventory& inventory = operation.inventory();
  if (isSpecOf(inventory, now, deployed.version, deployed.digest())) return {};
  const std::string today = canonicalSpec(inventory, now, deployed.version);
  const Result<Spec> before = parseSpec(deployed.spec());
  const Result<Spec> after = parseSpec(today);
  if (before && after && differsOnlyInPlace(*before, *after) &&
      inventory.applicationOf(now.service) == now.service && checkCommitted(operation))
    return {.services = {now.service}};
  operation.events.warning(
      now.service.str(), "the inventory has edits that are not in effect, also for the masters: " +
                             howToDeployEdits(now.service));
  return {};
}

void warnBeforeRestore(Operation& operation, const RunSetting& setting, const Desired& desired,
                       const RestoreDataRequest& request, const RestoreChoice& choice) {
  const InstanceId& id = choice.move.id;
  if (isStopped(desired, id.index))
    operation.events.warning(id.text(),
                             "was stopped by an operator; the restore starts and publishes it");
  if (request.with_version && !choice.rolls_back)
    operation.events.warning(
        id.text(),
        fmt::format(
            "version {} stays, because it has made this snapshot; 'clusterctl data list {}' shows "
            "earlier ones for --snapshot",
            setting.version, id.service));
  if (choice.snapshot.version == setting.version.str() || choice.rolls_back) return;
  std::string text = fmt::format(
      "the snapshot was made by version {0}, and {1} is deployed; if {1} has damaged the data, "
      "'clusterctl data restore {2} --snapshot {3} --with-version{4}' returns to {0} with it",
      choice.snapshot.version, setting.version, id, choice.snapshot.shortId(),
      request.from ? fmt::format(" --from {}/{}", request.from->cluster,
                                 repositoryPath(request.from->instance))
                   : "");
  if (setting.manifest->hooks.pre_deploy && request.snapshot.empty())
    text += fmt::format("; otherwise, '{}' migrates it afterwards",
                        forDueHooks({id.service, desired, &operation.inventory()}).front().command);
  operation.events.warning(id.text(), text);
}

Result<void> checkVersionCanReturn(const Desired& desired, const RestoreChoice& choice) {
  const Move& move = choice.move;
  if (move.from != move.to)
    return fail(Code::kRefused,
                "--with-version cannot move {} to {}; first restore it there without that option, "
                "and then again with it",
                move.id, move.to);
  if (desired.placement.size() > 1)
    return fail(Code::kRefused,
                "--with-version needs a service with one instance; run 'clusterctl stop {0}' and "
                "'clusterctl rollback {0} {1}', and then restore each instance",
                move.id.service, choice.snapshot.version);
  CCTL_TRY(const Version version, parseVersion(choice.snapshot.version));
  CCTL_CHECK(chooseGood({move.id.service, desired}, version));
  return {};
}

// The processes of an application commit one after the other, so an interruption can leave any
// open.
Result<bool> hasOpenProcess(Operation& operation, const ServiceName& service) {
  const Inventory& inventory = operation.inventory();
  for (const ServiceName& process : inventory.processesOf(inventory.applicationOf(service))) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, process));
    if (isOpen(desired)) return true;
  }
  return false;
}

// One rollout changes both, so neither version sees the data of the other.
Result<void> restoreWithVersion(Operation& operation, const RestoreDataRequest& request,
                                const RestoreSource& source, RestoreOutcome& outcome) {
  DeployRequest back{{request}, operation.inventory().applicationOf(request.id.service)};
  back.with_data = source;
  CCTL_TRY(const RollbackOutcome done, rollback(operation, back, Version(source.snapshot.version)));
  const DeployOutcome& all =
      outcome.services.front().outcome.emplace(combineOutcomes(done.processes));
  outcome.error = all.error;
  outcome.propagation = all.propagation;
  outcome.took = all.took;
  return {};
}

Result<void> restoreAsMove(Operation& operation, const RestoreDataRequest& request,
                           const RestoreSource& source, const Sent& sent, RestoreOutcome& outcome) {
  MoveSettings settings{request, kRestoreAction};
  settings.only_there = true;
  settings.restore = source;
  CCTL_CHECK(carryOutMoves(operation, settings, outcome));
  if (outcome.error && !outcome.services.front().outcome) return fail(*outcome.error);
  const bool is_placed_as_edited = outcome.choice.move.to != outcome.choice.move.from;
  if (!request.dry_run)
    outcome.propagation = finish(
        operation,
        {outcome.propagation, std::nullopt, outcome.error || !is_placed_as_edited ? Sent() : sent});
  return {};
}

struct BackupTargets {
  Placement instances;
  bool stops = false;
  bool is_replica_set = false;
  RunSetting setting{};
};

Result<BackupTargets> findBackupTargets(Operation& operation, const Target& target) {
  CCTL_CHECK(operation.inventory().service(target.service.str()));
  CCTL_TRY(const Desired desired, readDesired(operation.registers, target.service));
  CCTL_TRY(const RunSetting setting, settingWithBackup(operation, target, desired));
  BackupTargets found{
      {}, setting.manifest->backup->stopsInstance(), setting.manifest->isReplicaSet(), setting};
  if (found.is_replica_set) {
    CCTL_TRY(const ReplicaSetMember primary, awaitPrimary(operation, target.service));
    found.instances = {primary.where};
    return found;
  }
  for (const Placed& where : placementOf(target.service, desired)) {
    if (!target.covers(where.instance)) continue;
    CCTL_CHECK(operation.inventory().host(where.host.str()));
    operation.fleet.begin({where.host}, Need::kShim);
    found.instances.push_back(where);
  }
  return found;
}

Result<void> checkMayStop(Operation& operation, const BackupTargets& targets, const Placed& where) {
  const Manifest& manifest = *targets.setting.manifest;
  if (!targets.stops || leastServing(manifest, false) == 0) return {};
  CCTL_TRY(const Snapshot snapshot, observeService(operation, where.instance.service));
  return checkMaySpare(snapshot, manifest, dipOf({where.instance}, findServing(snapshot)), false,
                       operation.allows_degraded);
}

// The backup saves lost data again, which can make earlier snapshots whole before any is removed.
Result<protocol::ProofReply> verifyInstance(Operation& operation, const Placed& where,
                                            bool repair) {
  const protocol::InstanceRef ref = operation.ref(where.instance);
  const protocol::Caller caller = operation.caller(0);
  if (repair) {
    CCTL_CHECK(
        proveOnHost(operation, where, {.instance = ref, .caller = caller, .reindexes = true}));
    CCTL_TRY(const auto saved,
             backUpOnHost(operation, where, {.instance = ref, .caller = caller, .rereads = true}));
    if (saved.stays_down) return fail(Code::kFailed, "it {}", downAfterBackup(where.instance));
  }
  return proveOnHost(operation, where, {.instance = ref, .caller = caller, .discards = repair});
}

}  // namespace

Result<std::vector<BackedUp>> backUp(Operation& operation, const BackUpRequest& request) {
  CCTL_TRY(const BackupTargets targets, findBackupTargets(operation, request.target));
  std::vector<BackedUp> all;
  for (const Placed& where : targets.instances) {
    BackedUp& one = all.emplace_back(BackedUp{where, targets.stops});
    const Result<void> may_stop = checkMayStop(operation, targets, where);
    if (!may_stop) one.reply = fail(may_stop.error());
    if (request.dry_run || !may_stop) continue;
    if (targets.is_replica_set) shareLineage(operation, request.target.service);
    one.reply = backUpOnHost(operation, where,
                             {operation.ref(where.instance), operation.caller(0), request.force});
    if (!one.reply && operation.isCancelled())
      return fail(Code::kCancelled, "interrupted; the backup of {} goes on", where.instance);
    if (targets.is_replica_set) shareLineage(operation, request.target.service);
  }
  return all;
}

Result<std::vector<VerifiedData>> verifyData(Operation& operation,
                                             const VerifyDataRequest& request) {
  CCTL_TRY(const BackupTargets targets, findBackupTargets(operation, request.target));
  std::vector<VerifiedData> all;
  for (const Placed& where : targets.instances) {
    VerifiedData& one = all.emplace_back(VerifiedData{where});
    if (!request.dry_run) one.reply = verifyInstance(operation, where, request.repair);
    if (targets.is_replica_set && one.reply && !request.repair)
      one.reply = fail(Code::kRefused,
                       "{}a member cannot run alone as a scratch instance; to prove the dump, load "
                       "it into a single "
                       "server with 'clusterctl data restore SERVICE/0 --from {}/{}/primary'",
                       request.dry_run ? "" : "its repository has passed the check, but ",
                       operation.inventory().cluster, request.target.service);
    if (!one.reply && operation.isCancelled())
      return fail(Code::kCancelled, "interrupted; {} completes the present step", where.host);
  }
  return all;
}

Result<RestoreOutcome> restoreData(Operation& operation, const RestoreDataRequest& request) {
  const InstanceId& id = request.id;
  CCTL_TRY(const Manifest* manifest, operation.inventory().service(id.service.str()));
  connectForChange(operation, {id.service}, Need::kPlaced);
  CCTL_TRY(const Desired desired, readDesired(operation.registers, id.service));
  const auto index = id.index == kWholeReplicaSet ? std::nullopt : std::optional(id.index);
  CCTL_TRY(RunSetting setting, settingWithBackup(operation, {id.service, index}, desired));
  if (setting.manifest->isReplicaSet()) return restoreReplicaSet(operation, request, setting);
  if (!index) return fail(Code::kUsage, "name an instance of {0}, such as {0}/0", id.service);
  RestoreOutcome outcome;
  RestoreChoice& choice = outcome.choice;
  if (const HostName home(desired.placement.at(id.index));
      request.only_if_lost && operation.inventory().hosts.contains(home)) {
    CCTL_TRY(const Snapshot seen, observeService(operation, id.service, std::vector{home}));
    choice.move = {id, home, home};
    outcome.is_needless = hasItsData(seen, id.index);
    if (outcome.is_needless) return outcome;
    if (!seen.hosts.contains(home)) CCTL_CHECK(checkLeaderAgrees(operation, {id, home}));
  }
  CCTL_TRY(choice, chooseRestoreHost(operation, *manifest,
                                     {id, HostName(desired.placement.at(id.index))}, request.to));
  const Placed target{id, choice.move.to};
  operation.fleet.begin({target.host}, Need::kPlaced);
  CCTL_TRY(setting, withDeployedContext(operation, setting, {target}));
  const Sent sent = sentByRestore(operation, setting, *manifest);
  Result<FoundSource> found = findRestoreSource(operation, setting, target, request);
  if (!found && found.error().code == Code::kFailed)
    found.error().message += "\n" + howToDeployEdits(id.service);
  CCTL_CHECK(found);
  choice.snapshot = found->source.snapshot;
  if (request.with_version) {
    CCTL_TRY(const bool is_open, hasOpenProcess(operation, id.service));
    choice.rolls_back = is_open || choice.snapshot.version != setting.version.str();
  }
  if (choice.rolls_back) CCTL_CHECK(checkVersionCanReturn(desired, choice));
  warnBeforeRestore(operation, setting, desired, request, choice);
  if (choice.abandons_host && request.snapshot.empty() && !request.from)
    CCTL_CHECK(checkNoNewerCopy(operation, id, choice.snapshot));
  CCTL_CHECK(prepareRestoreOnHost(operation, target, found->preparation));
  if (request.confirm && !request.dry_run) CCTL_CHECK(request.confirm(choice));
  const bool fetches = found->preparation.fetches = !request.dry_run && !choice.snapshot.is_dump;
  if (fetches) CCTL_CHECK(prepareRestoreOnHost(operation, target, found->preparation));
  outcome.services.emplace_back(id.service, desired, std::vector{choice.move});
  const Result<void> done = choice.rolls_back
                                ? restoreWithVersion(operation, request, found->source, outcome)
                                : restoreAsMove(operation, request, found->source, sent, outcome);
  if (fetches && (!done || outcome.error))  // otherwise the files expire
    std::ignore = prepareRestoreOnHost(operation, target, {operation.ref(id)});
  CCTL_CHECK(done);
  if (!outcome.error) noteUndoneMigrations(operation, request, choice.snapshot.time);
  return outcome;
}

}  // namespace cctl::ops

#include "ops/commands/backup.h"

#include "model/config/rollback_spec.h"
#include "ops/change/finish.h"
#include "ops/commands/restore_checks.h"
#include "ops/core/contacts.h"
#include "ops/core/render_context.h"
#include "ops/engine/backups.h"
#include "ops/engine/deployed.h"
#include "ops/masters/inventory_commit.h"
#include "ops/plan/restore_advice.h"
#include "ops/plan/restore_plan.h"
#include "ops/plan/targets.h"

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
  return fail(
      Code::kUsage,
      "{0} is deployed without `backup`; add that to its manifest, and run 'clusterctl apply {0}'",
      target.service);
}

// Without `count`, each host of `place` has its own instances. One can go only to a host that has
// taken the place of its own.
Result<Move> moveToSuccessor(const MoveInput& input, const Placed& placed,
                             const std::optional<HostName>& to) {
  const Place& place = input.manifest->place;
  const std::vector<HostName> hosts = eligibleHosts(*input.inventory, *input.manifest);
  for (const HostName& host : hosts)
    if (to.value_or(host) == host && !input.closed.contains(host) &&
        std::ranges::count(hosts, placed.host) == 0 &&
        std::ranges::count(input.placement, host, &Placed::host) < place.per_host)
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
  CCTL_TRY(const std::set<HostName> closed,
           to ? readDrained(operation.registers) : closedHosts(operation));
  MoveInput input = moveInput(operation, manifest, placementsOf(all), closed);
  CCTL_TRY(choice.move,
           manifest.place.count ? planMove(input, placed, to) : moveToSuccessor(input, placed, to));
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
  const std::string today = canonicalSpec(inventory, now, deployed.version);
  if (today == deployed.spec()) return {};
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
                       const RestoreChoice& choice) {
  const InstanceId& id = choice.move.id;
  if (desired.held.contains(id.index))
    operation.events.warning(id.text(),
                             "was stopped by an operator; the restore starts and publishes it");
  if (choice.snapshot.version == setting.version.str()) return;
  std::string text = fmt::format("the snapshot was made by version {}, and {} is deployed",
                                 choice.snapshot.version, setting.version);
  if (setting.manifest->hooks.pre_deploy)
    text += fmt::format("; afterwards, 'clusterctl deploy {} {} --run-hooks' migrates it",
                        operation.inventory().applicationOf(id.service), setting.version);
  operation.events.warning(id.text(), text);
}

}  // namespace

Result<std::vector<BackedUp>> backUp(Operation& operation, const BackUpRequest& request) {
  const ServiceName& service = request.target.service;
  CCTL_CHECK(operation.inventory().service(service.str()));
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  CCTL_TRY(const RunSetting setting, settingWithBackup(operation, request.target, desired));
  std::vector<BackedUp> all;
  for (const Placed& where : placementOf(service, desired)) {
    if (!request.target.covers(where.instance)) continue;
    CCTL_CHECK(operation.inventory().host(where.host.str()));
    operation.fleet.begin({where.host}, Need::kShim);
    BackedUp& one = all.emplace_back(BackedUp{where, setting.manifest->backup->stopsInstance()});
    if (request.dry_run) continue;
    one.reply = backUpOnHost(operation, where,
                             {operation.ref(where.instance), operation.caller(0), request.force});
    if (!one.reply && operation.isCancelled())
      return fail(Code::kCancelled, "interrupted; the backup of {} goes on", where.instance);
  }
  return all;
}

Result<RestoreOutcome> restoreData(Operation& operation, const RestoreDataRequest& request) {
  const InstanceId& id = request.id;
  CCTL_TRY(const Manifest* manifest, operation.inventory().service(id.service.str()));
  connectForChange(operation, {id.service}, Need::kPlaced);
  CCTL_TRY(const Desired desired, readDesired(operation.registers, id.service));
  CCTL_TRY(RunSetting setting, settingWithBackup(operation, {id.service, id.index}, desired));
  RestoreOutcome outcome;
  RestoreChoice& choice = outcome.choice;
  CCTL_TRY(choice, chooseRestoreHost(operation, *manifest,
                                     {id, HostName(desired.placement.at(id.index))}, request.to));
  const Placed target{id, choice.move.to};
  operation.fleet.begin({target.host}, Need::kPlaced);
  CCTL_TRY(setting, withDeployedContext(operation, setting, {target}));
  const Sent sent = sentByRestore(operation, setting, *manifest);
  auto list = listSnapshots(operation, setting, target, request.snapshot);
  if (!list && list.error().code == Code::kFailed)
    list.error().message += "\n" + howToDeployEdits(id.service);
  CCTL_CHECK(list);
  MoveSettings settings{request, kRestoreAction};
  settings.only_there = true;
  CCTL_TRY(settings.restore, chooseSnapshot(id, *setting.manifest, *list, request.snapshot));
  choice.snapshot = settings.restore->snapshot;
  warnBeforeRestore(operation, setting, desired, choice);
  if (choice.abandons_host && request.snapshot.empty())
    CCTL_CHECK(checkNoNewerCopy(operation, id, choice.snapshot));
  if (request.confirm && !request.dry_run) CCTL_CHECK(request.confirm(choice));
  outcome.services.emplace_back(id.service, desired, std::vector{choice.move});
  CCTL_CHECK(carryOutMoves(operation, settings, outcome));
  if (outcome.error && !outcome.services.front().outcome) return fail(*outcome.error);
  const bool is_placed_as_edited = choice.move.to != choice.move.from;
  if (!request.dry_run)
    outcome.propagation = finish(
        operation,
        {outcome.propagation, std::nullopt, outcome.error || !is_placed_as_edited ? Sent() : sent});
  if (!outcome.error)
    warnOfUndoneMigrations(operation, id.service, choice.snapshot.time, request.skip_unreachable);
  return outcome;
}

}  // namespace cctl::ops

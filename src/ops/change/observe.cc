#include "ops/change/observe.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "model/config/team_rules.h"
#include "model/render/links.h"
#include "ops/advice/refusals.h"
#include "ops/artifacts/stage.h"
#include "ops/backup/backups.h"
#include "ops/change/default_user.h"
#include "ops/change/doubtful_values.h"
#include "ops/change/first_deploy.h"
#include "ops/change/image_user.h"
#include "ops/change/observe_intent.h"
#include "ops/change/observe_replica_set.h"
#include "ops/change/observe_sharing.h"
#include "ops/change/origin.h"
#include "ops/change/rotated_secrets.h"
#include "ops/change/secret_tags.h"
#include "ops/change/storage_edits.h"
#include "ops/core/contacts.h"
#include "ops/data/data_copy.h"
#include "ops/data/data_presence.h"
#include "ops/data/former_names.h"
#include "ops/effects/host_settings.h"
#include "ops/effects/name_push.h"
#include "ops/engine/execute_intent.h"
#include "ops/engine/predictions.h"
#include "ops/ingress/ingress_checks.h"
#include "ops/placement/placement_risks.h"
#include "ops/plan/endpoint_health.h"
#include "ops/plan/ownership.h"
#include "ops/ports/reachability.h"
#include "ops/queries/past_clients.h"
#include "ops/rendering/deployed_keys.h"
#include "ops/rendering/sandbox_arrival.h"
#include "ops/rendering/unrecorded_version.h"
#include "ops/serving_checks/peers.h"
#include "ops/state/read_sets.h"
#include "ops/teams/team_admission.h"

namespace cctl::ops {
namespace {

std::set<ServiceName> relatedServices(const WantedService& wanted) {
  std::set<ServiceName> names{wanted.service};
  if (!wanted.hasSpec()) return names;
  names.emplace(kMasterService);
  for (const ServiceName& process :
       wanted.inventory->processesOf(wanted.inventory->applicationOf(wanted.service)))
    names.insert(process);
  names.insert(wanted.manifest().depends_on.begin(), wanted.manifest().depends_on.end());
  for (const auto& [client, manifest] : wanted.inventory->services)
    for (const ServiceLink& link : manifest.links)
      if ((client == wanted.service || link.target == wanted.service) &&
          leadsToLocalPort(*wanted.inventory, link))
        names.insert({client, link.target});
  return names;
}

Result<Seen> observePlacements(Operation& operation, const Wanted& wanted) {
  Seen seen{.identity = operation.identity,
            .now = operation.runtime().wall(),
            .in_master = !operation.secrets.runs_sources};
  Placements earlier;
  Refusals refusals;
  for (const WantedService& one : wanted.services) {
    std::optional<SeenPlacement>& placement = seen.services[one.service].placement;
    for (const ServiceName& name : relatedServices(one)) {
      CCTL_TRY(seen.desired[name], readDesired(operation.registers, name));
    }
    if (!one.hasSpec()) continue;
    CCTL_CHECK(admitTeamSpec(operation, *one.inventory, one.manifest(),
                             one.isMove() ? TeamSpecUse::kAsDeployed : TeamSpecUse::kOwnOnly));
    Result<SeenPlacement> placed = observeIntent(operation, one, earlier);
    if (!placed) {
      refusals.add(fail(placed.error()));
      if (placed.error().code == Code::kRefused) continue;
      break;
    }
    placement = std::move(*placed);
    if (wanted.services.size() > 1)
      placement->intent.application = one.inventory->applicationOf(one.service).str();
    if (one.goal == Goal::kRollOut) earlier[one.service] = placement->intent.instances;
  }
  CCTL_CHECK(refusals.result());
  if (!operation.team.empty()) CCTL_CHECK(checkTeamQuota(operation, teamNeedsOf(wanted, seen)));
  if (operation.inventory().ingress &&
      !std::ranges::all_of(wanted.services, &WantedService::isMove)) {
    CCTL_TRY(seen.ingress, readIngressRecord(operation.registers));
  }
  return seen;
}

// Unlike `retire`, it is rolled back if a host or a dependent service fails.
Result<SeenPlan> observeRemoval(Operation& operation, const Wanted& all,
                                const WantedService& wanted) {
  CCTL_TRY(Intent intent, removalOf(operation, wanted.service, wanted.options));
  intent.kind = PlanKind::kRemoval;
  CCTL_TRY(Planned planned, planIntent(operation, std::move(intent)));
  CCTL_CHECK(warnOfUndoing(operation, wanted.service, {}, all.settings));
  return SeenPlan{std::move(planned)};
}

// A config may not render, and a program may not start, without a dependency.
Result<void> planWithAdvice(Operation& operation, const Wanted& all, const WantedService& wanted,
                            const Intent& intent, SeenPlan& seen) {
  std::set<ServiceName> earlier;
  for (auto one = all.services.begin(); one->service != wanted.service; ++one)
    earlier.insert(one->service);
  Result<Planned> planned = planIntent(operation, intent, earlier);
  if (planned ? planned->snapshot.desired.version.empty()
              : planned.error().code == Code::kBadInput) {
    CCTL_TRY(seen.advice, adviseOnDependencies(operation, wanted, all.scope));
  }
  if (!planned && !seen.advice.empty()) planned.error().message += "\n" + seen.advice;
  CCTL_TRY(seen.planned, std::move(planned));
  return {};
}

Result<void> observeOrigin(Operation& operation, const Wanted& all, const WantedService& wanted,
                           SeenPlan& seen) {
  const Intent& intent = seen.planned.intent;
  CCTL_TRY(seen.hooks, readHookRecord(operation.registers, wanted.service));
  const Desired& desired = seen.planned.snapshot.desired;
  seen.former_repository = findFormerRepository(operation, wanted, desired);
  if (wanted.names_version) {
    seen.other_changes = changesBesideVersion(operation, wanted, intent);
    CCTL_TRY(seen.is_older_release, isOlderThanDeployed(operation, wanted, desired));
    seen.foreign_values = findForeignValues(operation, wanted, desired);
  }
  if (wanted.is_of_apply && !wanted.names_version) {
    CCTL_TRY(const std::string version, findUnrecordedVersion(operation, seen.planned.snapshot));
    if (!version.empty()) {
      for (const auto& [host, report] : seen.planned.snapshot.hosts)  // a restore has other advice
        CCTL_CHECK(checkRegistryIsCurrent(operation, seen.planned.snapshot, host));
      return fail(Code::kStalePlan, "{}: nothing was changed: {}", wanted.service,
                  describeUnrecordedVersion(*wanted.inventory, seen.planned.snapshot, version));
    }
  }
  seen.newcomers_secrets =
      describeSecretsOfNewcomer(operation, wanted, intent.setting.context->secrets);
  if (!wanted.options.procfile.unused.empty())
    seen.deployed_procfile = readCommits(operation.registers, wanted.service)
                                 .value_or(CommitLog())
                                 .procfileOf(desired.version);
  if (wanted.yields_to_colleagues &&
      (!wanted.names_version || !seen.other_changes || !seen.other_changes->empty()))
    seen.undone =
        findUndoneChanges(operation, *wanted.inventory, wanted.service).value_or(ChangesOfOthers());
  if (seen.undone.empty()) seen.other_commit = findOtherCommit(operation, wanted, intent, desired);
  if (!seen.undone.empty() || seen.other_commit) return {};
  if (wanted.may_restore_secrets)
    seen.restores_secret =
        !findReplacedSecrets(operation, wanted.service, intent.setting.context->secrets)
             .value_or(ChangesOfOthers())
             .empty();
  if (const auto warned =
          warnOfUndoing(operation, wanted.service, intent.setting.context->secrets, all.settings);
      !warned)
    operation.warnOnce("",
                       "cannot tell whether this checkout is outdated: " + warned.error().message);
  return {};
}

// An override changes nothing here, because it must name what it waives.
Result<void> observeFiles(Operation& operation, const Wanted& all, const WantedService& wanted,
                          SeenPlan& seen) {
  FileSurvey survey(operation);
  if (seen.planned.snapshot.desired.version.empty()) {
    CCTL_TRY(seen.possible_former_names, findFormerNames(operation, survey, wanted.manifest()));
  }
  if (!wanted.isRollback()) seen.leaving_files = findLeavingFiles(survey, seen.planned);
  if (wanted.from_checkout)
    seen.storage_edits = observeStorageEdits(operation, survey, wanted, seen.planned);
  if (wanted.from_checkout || wanted.isAddition())
    seen.split_files = findSplitFiles(survey, seen.planned);
  CCTL_TRY(seen.sharing, observeSharing(operation, survey, wanted, seen.planned, all.scope));
  seen.uninspected = survey.failures();
  if (!seen.uninspected.empty() && operation.isCancelled())
    return fail(Code::kCancelled, "interrupted");
  return {};
}

Result<SeenPlan> observeRollout(Operation& operation, const Wanted& all,
                                const WantedService& wanted, const Seen& known) {
  Intent intent = known.services.at(wanted.service).placement->intent;
  SeenPlan seen;
  if (!wanted.isMove()) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, wanted.service));
    CCTL_TRY(seen.values, surveyValues(operation, intent.setting, intent.instances, desired));
    intent.setting.values = seen.values.revision;
    if (wanted.from_checkout) CCTL_CHECK(checkSecretTags(operation, intent, desired));
  }
  CCTL_CHECK(planWithAdvice(operation, all, wanted, intent, seen));
  if (wanted.from_checkout && !wanted.isMove())
    CCTL_CHECK(checkDoubtfulValues(operation, seen.planned));
  CCTL_CHECK(checkUserIsChosen(operation, wanted, seen.planned));
  CCTL_TRY(seen.planned.intent.awaiting_restore, findAwaitingRestore(operation, seen.planned));
  CCTL_TRY(const bool awaits_owner, awaitsOwner(operation, known, seen.planned));
  if (awaits_owner) seen.planned.intent.awaiting_restore = intent.instances;
  seen.overlapping_files = markLastingFiles(operation, seen.planned);
  if (markOtherImageUsers(operation, wanted, seen.planned.snapshot) ||
      !seen.overlapping_files.empty() || !seen.planned.intent.awaiting_restore.empty())
    seen.planned.plan = planChange(seen.planned.snapshot, seen.planned.intent);
  if (wanted.from_checkout) CCTL_CHECK(observeOrigin(operation, all, wanted, seen));
  const Plan& plan = seen.planned.plan;
  for (const Move& move : itemsOf<CopyDataStep>(plan)) {
    PlannedCopy& copy = seen.copies.emplace_back(PlannedCopy{move, {}, {}});
    CCTL_TRY(copy.source, inspectData(operation, move.from, {operation.ref(move.id), true}));
    CCTL_TRY(copy.target, inspectData(operation, move.to, {operation.ref(move.id)}));
  }
  CCTL_TRY(seen.taken_ports, findTakenPorts(operation, wanted.manifest(), plan));
  CCTL_CHECK(observeFiles(operation, all, wanted, seen));
  if (wanted.isMove()) return seen;
  // Check new addresses only for processes that keep running without a reload. The others may yet
  // begin to listen there.
  std::vector<Endpoint> moving = readdressedEndpoints(seen.planned.snapshot);
  std::erase_if(moving, [&](const Endpoint& one) {
    const auto kept = std::ranges::find(plan.kept_running, one.instance, &ObservedInstance::id);
    return kept == plan.kept_running.end() || kept->difference.takes > Takes::kUpdate;
  });
  seen.dead_addresses = checkNewAddresses(operation, seen.planned.snapshot.published, moving);
  if (wanted.from_checkout) seen.unlisted_hosts = findUnlistedHosts(operation, seen.planned);
  CCTL_TRY(seen.replica_set_links, observeReplicaSetLinks(operation, seen.planned));
  seen.proxies_fit = checkProxiesFit(operation, wanted.manifest(), targetHosts(operation, intent));
  seen.chains_stay = checkChainsStay(operation, wanted.manifest(), intent.setting.context->secrets);
  if (!plan.waves.empty()) seen.dependents_render = checkPortsKept(operation, seen.planned);
  return seen;
}

// A rollout first pushes the inventory's views, which may repair a broken one.
Result<void> tryViews(Operation& operation, const Wanted& all, const Planned& planned) {
  Result<void> views = checkViewsFor(operation, planned);
  if (views || views.error().code != Code::kFailed) return views;
  const auto hosts = connectedOf(
      operation.fleet,
      inUseAmong(operation.fleet, operation.inventory().hostsWithViews(&planned.intent.service())));
  for (const auto& [host, what] : settingsBehind(operation, hosts, all.settings))
    if (std::ranges::count(what, "views") > 0) return {};
  return views;
}

// The busy routes that the service gives up, and that no service of the inventory takes over.
std::vector<std::string> findAbandonedRoutes(Operation& operation, const WantedService& wanted,
                                             const IngressRecord& deployed) {
  if (wanted.isMove() || (wanted.goal != Goal::kRollOut && wanted.goal != Goal::kRemove)) return {};
  std::set<std::string> dropped;
  for (const HttpRoute& route : deployed.routes)
    if (route.service == wanted.service.str()) dropped.insert(route.address());
  for (const auto& [name, manifest] : wanted.inventory->services)
    for (const HttpRoute& route : manifest.routes) dropped.erase(route.address());
  if (dropped.empty()) return {};
  std::vector<std::string> busy = findBusyRoutes(operation, wanted.service);
  std::erase_if(busy, [&](const std::string& address) { return !dropped.contains(address); });
  return busy;
}

Result<void> observePreview(Operation& operation, const Wanted& all, const WantedService& wanted,
                            SeenService& seen) {
  CCTL_TRY(seen.lock, readLock(operation.registers, wanted.service.str()));
  seen.is_lock_stale = seen.lock && isLeftBehind(*seen.lock, operation.identity);
  if (wanted.goal != Goal::kRollOut) return {};
  const Planned& planned = seen.plan->planned;
  SeenPreview& preview = seen.preview.emplace();
  preview.data_present = checkDataPresent(operation, planned).transform([](const auto&) {});
  preview.views_follow = tryViews(operation, all, planned);
  preview.enough_serve = requireMinServing(operation, planned, Patience::kAssumes);
  for (const ServiceName& needed : wanted.manifest().depends_on) {
    CCTL_TRY(const ServiceEndpoints published, readEndpoints(operation.registers, needed));
    preview.needs[needed] = published.revision;
  }
  if (!seen.plan->dependents_render) return {};
  CCTL_CHECK(predictDowntime(operation, planned, preview.downtime));
  return predictDependents(operation, planned, preview.dependants);
}

Result<void> checkTargetsFit(Operation& operation, const WantedService& wanted,
                             const SeenPlacement& placement,
                             const std::vector<HostConnection*>& targets) {
  const std::string spec = placement.intent.setting.spec();
  const Staging staging = stagingOf(wanted, placement, spec);
  CCTL_TRY(const auto whole, downloadIfNeeded(operation, staging, targets, true));
  return checkHostsFit(operation, (whole ? *whole : staging.release).info, wanted.manifest(),
                       targets);
}

}  // namespace

TeamNeeds teamNeedsOf(const Wanted& wanted, const Seen& seen) {
  TeamNeeds needs;
  for (const WantedService& one : wanted.services) {
    if (one.goal != Goal::kRollOut) continue;
    const SeenPlacement& placement = *seen.services.at(one.service).placement;
    const Placement& placed = placement.intent.instances;
    const size_t count =
        placed.size() + (one.isMove() ? instancesNotIn(placement.before, placed).size() : 0);
    needs[one.service] = {.instances = count, .bytes = quotaOfInstance(one.manifest())};
  }
  return needs;
}

Staging stagingOf(const WantedService& wanted, const SeenPlacement& placement,
                  const std::string& spec) {
  return {.release = *wanted.release,
          .manifest = wanted.manifest(),
          .spec = spec,
          .has_new_hosts = placement.before != placement.intent.instances};
}

Result<std::unique_ptr<CommandSnapshot>> connectFor(Operation& operation, const Wanted& wanted,
                                                    registry::ReadSet registers) {
  const Inventory& inventory = operation.inventory();
  std::vector<ServiceName> services;
  std::vector<HostName> hosts = inventory.registry_hosts;
  for (const WantedService& one : wanted.services) {
    if (!one.hasSpec()) continue;
    // A source may ask for a passphrase, or fail.
    if (one.from_checkout && operation.secrets.runs_sources)
      CCTL_CHECK(loadSecrets(operation, one));
    services.push_back(one.service);
    if (!one.manifest().place.count) hosts.append_range(eligibleHosts(inventory, one.manifest()));
    addRegisters(registers, serviceRegisters(*one.inventory, one.service));
    registers.keys.insert({releaseKey(one.service, one.version), "lock/" + one.service.str()});
  }
  for (const HostName& host : hosts) operation.fleet.begin({host}, Need::kPlaced);
  // The snapshot of a plan has asked the leader about all of its services.
  if (operation.answers == nullptr && !services.empty())
    connectForChange(operation, services, Need::kPlaced);
  return CommandSnapshot::read(operation, registers);
}

Result<Seen> observe(Operation& operation, const Wanted& wanted, Depth depth, Seen known) {
  if (known.services.empty()) {
    CCTL_TRY(known, observePlacements(operation, wanted));
  }
  if (depth == Depth::kPlacement) return known;
  Refusals sandboxes;  // one edit of the manifests should answer them all
  for (const WantedService& one : wanted.services) {
    SeenService& seen = known.services.at(one.service);
    if (one.goal != Goal::kNone) {
      CCTL_TRY(seen.plan, one.hasSpec() ? observeRollout(operation, wanted, one, known)
                                        : observeRemoval(operation, wanted, one));
    }
    if (one.from_checkout && one.goal == Goal::kRollOut)
      sandboxes.add(checkNewSandbox(operation, seen.plan->planned));
    if (depth != Depth::kPreview) continue;
    CCTL_CHECK(observePreview(operation, wanted, one, seen));
    seen.busy_routes = findAbandonedRoutes(operation, one, known.ingress);
  }
  CCTL_CHECK(sandboxes.result());
  return known;
}

SeenReadiness observeReadiness(Operation& operation, const WantedService& wanted,
                               const SeenService& seen) {
  if (wanted.goal != Goal::kRollOut) return {};
  const std::vector<HostConnection*> targets = targetHosts(operation, seen.placement->intent);
  SeenReadiness readiness{checkReleaseDigest(operation.registers, wanted.service, wanted.version,
                                             wanted.release_digest),
                          checkTargetsFit(operation, wanted, *seen.placement, targets)};
  // The rollout skips a host that was lost just now, if its policy allows that.
  if (!readiness.hosts_fit && seen.placement->intent.mostUnreachable() > 0 &&
      operation.fleet.noteLost(targets))
    readiness.hosts_fit = {};
  return readiness;
}

}  // namespace cctl::ops

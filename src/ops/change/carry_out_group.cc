#include "ops/change/carry_out_group.h"

#include <algorithm>
#include <utility>
#include "base/text.h"
#include "model/config/master_service.h"
#include "model/config/unset_keys.h"
#include "ops/advice/refusals.h"
#include "ops/advice/remedies.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/retention.h"
#include "ops/artifacts/spare_specs.h"
#include "ops/artifacts/stage.h"
#include "ops/artifacts/store_use.h"
#include "ops/backup/backups.h"
#include "ops/change/bad_hosts.h"
#include "ops/change/decide.h"
#include "ops/change/first_deploy.h"
#include "ops/change/observe.h"
#include "ops/change/observe_intent.h"
#include "ops/change/origin.h"
#include "ops/change/rotated_secrets.h"
#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/data/data_presence.h"
#include "ops/data/file_survey.h"
#include "ops/data/storage_warnings.h"
#include "ops/effects/host_settings.h"
#include "ops/engine/execute_intent.h"
#include "ops/engine/hung_hosts.h"
#include "ops/engine/image_pins.h"
#include "ops/engine/reconcile.h"
#include "ops/guests/data_change.h"
#include "ops/guests/guest_plans.h"
#include "ops/ingress/ingress_steps.h"
#include "ops/masters/checkout_push.h"
#include "ops/plan/host_fault.h"
#include "ops/plan/rollback_targets.h"
#include "ops/ports/peers.h"
#include "ops/rendering/deployed.h"
#include "ops/runs/deploy_hooks.h"
#include "ops/runs/one_off.h"
#include "ops/serving_checks/dependent_minimum.h"
#include "ops/serving_checks/peers.h"
#include "ops/teams/team_admission.h"

namespace cctl::ops {
namespace {

const Intent& intentOf(const Seen& seen, const WantedService& wanted) {
  return seen.services.at(wanted.service).placement->intent;
}

Result<Seen> observeAndCheck(const GroupRun& run, Operation& observer, Depth depth) {
  CCTL_TRY(Seen seen, observe(observer, run.wanted, depth));
  CCTL_CHECK(acceptProposal(run.operation, decide(run.wanted, seen)));
  return seen;
}

Result<void> pushRelease(GroupRun& run, const WantedService& wanted, const Seen& seen) {
  Operation& operation = run.operation;
  const SeenPlacement& placement = *seen.services.at(wanted.service).placement;
  const Intent& intent = placement.intent;
  const std::string spec = intent.setting.spec();
  const std::vector<HostConnection*> targets = targetHosts(operation, intent);
  const bool is_first = !run.staged.contains(wanted.service);
  const std::vector<HostConnection*> before = std::exchange(run.staged[wanted.service], targets);
  const bool again = !is_first && before == targets;
  // An edit of the manifest alone usually sends no release.
  const bool sends_release =
      wanted.isMove() || seen.desired.at(wanted.service).version != wanted.version.str();
  if (sends_release && std::ranges::any_of(targets, [&](auto* host) {
        return std::ranges::count(before, host) == 0;
      }))
    operation.events.phase(fmt::format("pushing {} {} to {}", wanted.service, wanted.version,
                                       counted(targets.size(), "host")));
  operation.reached("push");
  Staging staging = stagingOf(wanted, placement, spec);
  staging.verified = again;
  CCTL_CHECK(stageRelease(operation, staging, targets));
  if (again || wanted.isMove() || intent.instances.empty()) return {};
  // If every placed host is skipped, some other host must have the release before the commit.
  if (targets.empty())
    stageOnStandbys(operation, {*wanted.release, wanted.manifest(), spec}, targets, intent.skipped);
  else if (wanted.manifest().failover)
    run.standbys.add({*wanted.release, wanted.manifest(), spec, targets, intent.skipped});
  return {};
}

// A host that is lost meanwhile is skipped if the policy allows that, which changes the placement.
// One that answers and fails may be left out.
Result<Seen> pushReleases(GroupRun& run, Seen seen) {
  for (WantedService& wanted : run.wanted.services) {
    const Intent& intent = intentOf(seen, wanted);
    const std::vector<HostConnection*> hosts = connectedOf(run.operation.fleet, intent.hosts);
    const Result<void> pushed = pushRelease(run, wanted, seen);
    if (pushed) continue;
    const bool may_skip = wanted.options.skip_unreachable || intent.mostUnreachable() > 0;
    if (!may_skip || !run.operation.fleet.noteLost(hosts)) {
      CCTL_TRY(const bool has_unfit, skipUnfitHosts(run.operation, wanted, seen, pushed.error()));
      if (!has_unfit) continue;
    }
    CCTL_TRY(Seen again, observeAndCheck(run, run.operation, Depth::kPlacement));
    return pushReleases(run, std::move(again));
  }
  return seen;
}

// Whether the group is a recovery. An error is the refusal by one of its guards.
Result<bool> isAcceptedRecovery(const GroupRun& run) {
  CCTL_TRY(const Seen seen, observeAndCheck(run, run.operation, Depth::kPreview));
  return std::ranges::any_of(seen.services, [](const auto& one) {
    return one.second.plan && one.second.plan->planned.intent.is_recovery;
  });
}

// That is known to be a recovery before any host is asked. A deploy shows it only in its plan.
bool isStatelessRollback(const GroupRun& run) {
  return std::ranges::all_of(run.wanted.services, [](const WantedService& one) {
    return one.isRollback() && !one.stateful && one.options.roll_back;
  });
}

// Uploads take no lock, and what is refused here leaves nothing in the history.
Result<ChangeRequest> prepareBeforeLock(GroupRun& run) {
  run.operation.events.phase("connecting to the hosts");
  registry::ReadSet releases;
  for (const WantedService& one : run.wanted.services)
    if (!one.isMove()) releases.keys.insert(releaseKey(one.service, one.version));
  releases.to_write = releases.keys;
  CCTL_TRY(const auto snapshot, connectFor(run.operation, run.wanted, std::move(releases)));
  Operation& observer = snapshot->operation();
  CCTL_TRY(Seen seen, observeAndCheck(run, observer, Depth::kPlacement));
  const auto may_be_refused = [&](const WantedService& one) {
    return !one.options.takes_over.empty() || guardsServing(*one.inventory, one.manifest()) ||
           (!one.options.skip_unreachable && !unreachableViews(observer, one.service).empty());
  };
  if (std::ranges::any_of(run.wanted.services, may_be_refused))
    CCTL_CHECK(observeAndCheck(run, observer, Depth::kPreview));
  for (const WantedService& one : run.wanted.services) {
    CCTL_CHECK(confirmSecretsOfNewcomer(observer, one, intentOf(seen, one)));
    run.operation.reached("fix digest");
    CCTL_CHECK(recordRelease(observer.registers, one.service, *one.release));
  }
  CCTL_TRY(const Seen placed, pushReleases(run, std::move(seen)));

  const WantedService& first = run.wanted.services.front();
  ChangeRequest request{first.action, {}, first.options.lock_wait, first.version.str()};
  request.takes_over = first.options.takes_over;
  request.is_of_apply = first.is_of_apply;
  if (!first.isMove() && run.operation.runtime().rules().displaces_repairs)
    request.may_displace = [&run] { return isAcceptedRecovery(run); };
  std::set<HostName> hosts;
  for (const WantedService& one : run.wanted.services) {
    const Intent& intent = intentOf(placed, one);
    request.services.insert(one.service);
    request.rollouts[one.service] = {placed.desired.at(one.service).version, one.version.str(),
                                     one.release->signers};
    hosts.insert(intent.hosts.begin(), intent.hosts.end());
    request.other_hosts.append_range(intent.other_hosts);
  }
  request.hosts.assign(hosts.begin(), hosts.end());
  return request;
}

// A rollout continues an interrupted one. A move first recovers from any other interrupted move,
// and from an interrupted handover, which starts over.
Result<void> recoverMoves(Operation& operation, const WantedService& wanted, const Desired& desired,
                          Lease& lease) {
  const auto is_other = [&](const auto& one) {
    return !wanted.moves.contains(one.first) || wanted.stateful || wanted.manifest().isJob();
  };
  if (!wanted.isMove() && isOpen(desired))
    CCTL_CHECK(reconcileLocked(operation, lease, {{{Wrong::kUnrecordedMove}, true}}));
  if (wanted.isMove() && std::any_of(desired.moving.begin(), desired.moving.end(), is_other))
    CCTL_CHECK(reconcileLocked(operation, lease, recoveryPolicy(wanted.action)));
  return {};
}

Result<void> renewWanted(GroupRun& run, Change& change) {
  if (!run.wanted.renew) return {};
  CCTL_TRY(auto renewed, run.wanted.renew(change.observer(), run.wanted.services));
  const auto has_same_spec = [](const WantedService& a, const WantedService& b) {
    return a.inventory == b.inventory ||
           manifestDigest(*a.inventory, a.service) == manifestDigest(*b.inventory, b.service);
  };
  if (!std::ranges::equal(renewed, run.wanted.services, has_same_spec)) run.staged.clear();
  run.wanted.services = std::move(renewed);
  return {};
}

// Places and pushes again, because a move or a prune may have come before the lock.
Result<Seen> observeUnderLock(GroupRun& run, Change& change) {
  constexpr Millis kSnapshotLasts{3'000};
  CCTL_CHECK(renewWanted(run, change));
  for (const WantedService& one : run.wanted.services) {
    CCTL_TRY(const Desired desired, readDesired(change.observer().registers, one.service));
    change.note(one.service, {desired.version, one.version.str(), one.release->signers});
    recordStoreUse(run.operation, one.service, desired, one.version);
    if (const OpenChange open = openChangeOf(desired); open.changesSpec() || !open.moves.empty())
      change.dropSnapshot();
    CCTL_CHECK(recoverMoves(run.operation, one, desired, change.lease(one.service)));
  }
  const Timer timer(run.operation.runtime(), kSnapshotLasts);
  CCTL_TRY(const Seen placed, observeAndCheck(run, change.observer(), Depth::kPlacement));
  if (!run.operation.team.empty())
    CCTL_CHECK(reserveForTeam(run.operation, teamNeedsOf(run.wanted, placed),
                              change.lease(run.wanted.services.front().service).holder().id));
  Result<Seen> pushed;
  const auto record_commits = [&] {
    for (const WantedService& one : run.wanted.services) {
      const Desired& desired = placed.desired.at(one.service);
      const SpecEdit& edit = run.edits[one.service] =
          findSpecEdit(run.operation, intentOf(placed, one), desired);
      if (!hasJobEdits(run.operation, one, edit))
        recordDeployCommits(change.observer(), one, desired, change.lease(one.service).holder().id,
                            edit);
    }
  };
  const auto store_specs = [&] {
    for (const WantedService& one : run.wanted.services)
      if (const Intent& intent = intentOf(placed, one); one.from_checkout || one.isRollback())
        storeSpareSpec(run.operation, *one.inventory, one.manifest(), intent.setting.spec(),
                       hostsOf(intent.reachable()));
  };
  runTogether(run.operation,
              {[&] { pushed = pushReleases(run, placed); }, record_commits, store_specs});
  CCTL_TRY(Seen seen, std::move(pushed));
  if (timer.passed()) change.dropSnapshot();  // it has uploaded a release, or waited for a host
  run.operation.reached("plan");
  return observe(change.observer(), run.wanted, Depth::kPlan, std::move(seen));
}

// What must be in place before the first instance changes. Without the settings, views would use
// the previous ports, and crashes the previous alerts.
Result<void> prepareHosts(GroupRun& run, Change& change, const WantedService& wanted,
                          const Planned& planned) {
  Operation& operation = run.operation;
  std::set<HostName> hosts = operation.inventory().hostsWithViews();
  hosts.insert(planned.intent.hosts.begin(), planned.intent.hosts.end());
  Operation observer = change.observer();
  const auto push_settings = [&] {
    pushHostSettings(observer, inUseAmong(observer.fleet, hosts), run.wanted.settings);
  };
  // requireMinServing() looks for the dependents of a service that serves.
  const auto read_dependents = [&] {
    const std::optional<ServiceState>& before = planned.plan.before;
    if (!planned.intent.allows_degraded && before && !before->serving.empty())
      std::ignore = servicesAsDeployed(operation);
  };
  if (!planned.plan.empty()) runTogether(operation, {push_settings, read_dependents});
  if ((wanted.from_checkout || operation.secrets.runs_sources) && !planned.plan.empty() &&
      !planned.intent.isRollback() && wanted.service.str() != kMasterService) {
    const std::vector<HostName> targets = hostsOf(planned.intent.reachable());
    pushPeers(operation, targets);
    if (operation.secrets.runs_sources) std::ignore = pushClusterRelease(operation, targets);
  }
  CCTL_CHECK(checkViewsFor(operation, planned));
  CCTL_CHECK(requireMinServing(operation, planned, Patience::kWaits));
  CCTL_CHECK(requireData(Effects(operation, change.lease(wanted.service)), planned));
  if (!wanted.isMove()) {
    CCTL_CHECK(reserveRoutes(change.observer(), *wanted.inventory, wanted.service));
    CCTL_CHECK(guardRoutes(operation, wanted.manifest(), planned.intent.setting.context->secrets,
                           wanted.options.skip_unreachable));
  }
  return prepareProxies(operation, wanted.service, namesOf(targetHosts(operation, planned.intent)));
}

// Puts the services into the proposal's order, and gives each an outcome.
Result<std::vector<Planned>> decideUnderLock(GroupRun& run, const Seen& seen) {
  const Proposal proposal = decide(run.wanted, seen);
  CCTL_CHECK(acceptProposal(run.operation, proposal));
  run.has_acted = true;
  std::vector<Planned> plans;
  std::vector<WantedService>& services = run.wanted.services;
  for (const ServicePlan& plan : proposal.services) {
    std::iter_swap(services.begin() + std::ssize(plans),
                   std::ranges::find(services, plan.service, &WantedService::service));
    const SeenPlan& own = *seen.services.at(plan.service).plan;
    plans.push_back(own.planned);
    run.outcomes.push_back(plannedOutcome(plan, own));
  }
  return plans;
}

// Runs `check` on each new rendering, and then pre_deploy. Returns their failures.
Result<std::vector<InstanceFailure>> runCommandsBefore(const WantedService& wanted,
                                                       Planned& planned, const Effects& effects) {
  const Intent& intent = planned.intent;
  std::vector<InstanceFailure> failures;
  // If nothing runs, the shim's own check before each start comes early enough. A new user cannot
  // enter the data directory before that.
  const std::vector<ObservedInstance>& observed = planned.snapshot.compared;
  const auto changes_user = [&](const ObservedInstance& one) {
    return !wanted.manifest().container && changesUser(one);
  };
  if (std::ranges::any_of(observed, &ObservedInstance::running) &&
      std::ranges::none_of(observed, changes_user)) {
    failures = checkRenderings(effects, intent.setting, renewedBy(planned.plan));
  }
  if (effects.operation().isCancelled() && !failures.empty())
    return fail(Code::kCancelled, "interrupted");
  if (!failures.empty() && leaveOutFailedChecks(failures, planned)) failures.clear();
  for (const InstanceFailure& one : failures)
    if (!one.cause.message.empty()) return fail(one.cause);
  if (!failures.empty() || !wanted.hasHooks() || !intent.canRunHooks()) return failures;

  CCTL_TRY(const auto failure, runPreDeploy(effects, planned, wanted.options.repeat_hooks));
  if (failure) failures.push_back(*failure);
  return failures;
}

void runCommandsAfter(GroupRun& run, const Change& change, const std::vector<Planned>& plans) {
  const std::vector<WantedService>& services = run.wanted.services;
  if (services.front().options.canary_only) return;
  for (size_t i = 0; i < plans.size(); ++i) {
    DeployOutcome& outcome = run.outcomes[i];
    if (!services[i].hasHooks() || !plans[i].intent.canRunHooks() ||
        outcome.planned.placement.empty())
      continue;
    const Placed where = hookPlace(run.operation, plans[i], outcome.planned.placement.front());
    const HookResult result = runPostDeploy(Effects(run.operation, change.lease(outcome.service)),
                                            plans[i].intent.setting, where);
    outcome.post_deploy = result ? *result : failureOf(where.instance, where.host, result.error());
  }
}

// Some programs write their first file only when they stop.
void warnOfLateFiles(Operation& operation, const Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  if (!mayHideState(manifest)) return;
  FileSurvey survey(operation);
  if (const std::vector<Move> moves = planned.moves();
      !moves.empty() && std::ranges::count(planned.intent.hosts, moves.front().from) > 0)
    if (const std::string files =
            survey.nameFilesBeside({moves.front().id, moves.front().from}, manifest.shared);
        !files.empty())
      operation.warnOnce(manifest.service.str(),
                         fmt::format("has left {} behind; with `stateful: true`, a move takes its "
                                     "files along",
                                     files));
  const Placement overlapping = overlappingIn(planned.plan);
  if (overlapping.empty() || setsKey(manifest, "upgrade.order")) return;
  if (const std::string files = survey.nameFilesBeside(overlapping.front(), manifest.shared);
      !files.empty())
    operation.warnOnce(manifest.service.str(),
                       fmt::format("has written {} during this upgrade, which its new process may "
                                   "have missed; further upgrades stop it first",
                                   files));
}

void warnAfterRollout(Operation& operation, const WantedService& wanted, const Planned& planned) {
  const ServiceName& service = wanted.service;
  if (planned.snapshot.desired.version.empty()) {
    warnOfExposedPorts(operation, wanted, planned.intent);
    warnOfClosedPorts(operation, wanted, planned.intent);
  }
  warnOfLateFiles(operation, planned);
  const size_t informed = itemsOf<ReloadStep>(planned.plan).size();
  if (planned.intent.setting.context->peers.size() > planned.intent.instances.size() + informed &&
      !planned.moves().empty())
    operation.events.warning(service.str(),
                             fmt::format("other instances still list the old host in `peers`; "
                                         "'clusterctl apply {}' updates them",
                                         service));
}

// Notes what serves now, and how to get round a host that may be at fault.
void describeFailure(Operation& operation, const Planned& planned, DeployOutcome& outcome) {
  if (planned.intent.manifest().isJob()) return;
  const auto peers =
      observePeers(operation, outcome.service, {outcome.skipped.begin(), outcome.skipped.end()});
  if (!peers) return;
  outcome.serving = peers->servingByVersion();
  outcome.down = peers->down();
  outcome.next = adviseOnFailures(planned, peers->snapshot, outcome.failures, !outcome.error);
}

struct GroupResult {
  std::vector<PlanOutcome> outcomes{};  // in the order of the plans
  std::optional<Error> guests_down{};   // why the guests did not start again
};

// The guests of data that the plans change are stopped meanwhile. Evidence is kept before an undo.
Result<GroupResult> executeWithGuestsStopped(GroupRun& run, const Change& change,
                                             const std::vector<Planned>& plans,
                                             const DataChange& data) {
  Operation& operation = run.operation;
  const auto keep_evidence = [&](size_t i, const Progress& progress, const Error& cause) {
    const std::string& parent = run.wanted.services[i].options.evidence;
    if (parent.empty()) return;
    if (const auto written =
            writeEvidence(operation, plans[i], progress.results, cause, run.timeline, parent))
      run.outcomes[i].evidence.push_back(*written);
    else
      operation.events.warning("", "no evidence was kept: " + written.error().message);
  };
  GroupResult executed;
  const auto work = [&]() -> Result<void> {
    CCTL_TRY(executed.outcomes, executeAndCommit(operation, change, plans, keep_evidence));
    return {};
  };
  CCTL_TRY(executed.guests_down, changeData(operation, data, work));
  return executed;
}

// Fills in the outcomes, sends the committed files to the masters, and runs post_deploy and the
// first backups. `observer` is that of the snapshot that the plans were made from.
void followUpCommits(GroupRun& run, const Change& change, const std::vector<Planned>& plans,
                     const DataChange& data, const GroupResult& executed, Operation& observer) {
  Operation& operation = run.operation;
  const auto& [done, guests_down] = executed;
  std::set<ServiceName> committed;
  const bool has_failure =
      std::ranges::any_of(done, [](const auto& one) { return one.error || !one.failures.empty(); });
  for (size_t i = 0; i < plans.size(); ++i) {
    const WantedService& wanted = run.wanted.services[i];
    run.outcomes[i].takeResult(plans[i], done[i]);
    if (has_failure) describeFailure(operation, plans[i], run.outcomes[i]);
    if (guests_down && wanted.service == data.owners.front().instance.service)
      run.outcomes[i].error = withGuestsDown(done[i].error, *guests_down);
    if (!done[i].went_through) continue;
    for (const std::string& route : run.outcomes[i].routes)
      operation.events.step(wanted.service.str(), route);
    warnAfterRollout(operation, wanted, plans[i]);
    if (const auto dead = checkFirstAddress(operation, plans[i]))
      run.outcomes[i].failures.push_back(*dead);
    if (has_failure && wanted.hasHooks() && wanted.manifest().hooks.post_deploy &&
        !wanted.options.canary_only)
      operation.events.warning(wanted.service.str(),
                               "post_deploy has not run, because an instance has failed; the same "
                               "deploy runs it once every instance is ready or stopped");
    recordDeployedSecrets(operation, wanted, plans[i]);
    if (wanted.from_checkout) committed.insert(wanted.service);
  }
  if (!committed.empty()) run.on_commit(committed, observer);
  if (const WantedService& first = run.wanted.services.front();
      first.from_job && !committed.empty())
    sendJobSettings(operation, *first.inventory, *first.from_job);
  if (!has_failure) runCommandsAfter(run, change, plans);
  for (const WantedService& one : run.wanted.services)
    if ((one.names_version || one.from_checkout) && !operation.isCancelled())
      pruneAfterDeploy(Effects(operation, change.lease(one.service)), one.names_version);
  for (size_t i = 0; i < plans.size(); ++i)
    run.outcomes[i].backups = makeFirstBackups(operation, plans[i], done[i]);
}

// Under the lock, the hosts' storage is examined last, and for one service at a time. An override
// would waive those refusals too, so a refusal must list them.
Error withStorageFindings(const GroupRun& run, const Seen& seen, const Error& error) {
  if (error.code != Code::kRefused) return error;
  Refusals refusals;
  refusals.add(fail(error));
  for (const auto& [service, own] : seen.services)
    if (const auto present = checkDataPresent(run.operation, own.plan->planned); !present)
      refusals.add(fail(present.error()));
  return refusals.result().error();
}

Result<DataChange> lockGuestsOfPlans(GroupRun& run, const std::vector<Planned>& plans) {
  std::vector<Placed> owners;
  for (const Planned& one : plans)
    if (const std::optional<Placed> data = dataChangedBy(one)) owners.push_back(*data);
  const WantedService& first = run.wanted.services.front();
  CCTL_TRY(DataChange data,
           lockGuests(run.operation, owners, first.action, first.options.lock_wait));
  data.later = run.later;
  for (const Placed& owner : data.owners)
    if (!run.later.empty()) run.awaited_owners.insert(owner.instance.service);
  return data;
}

// Observes and decides again, because only the lock keeps the result valid, and then acts on it.
Result<void> changeUnderLock(GroupRun& run, Change& change) {
  CCTL_TRY(const Seen seen, observeUnderLock(run, change));
  const auto completed = [&](const Error& error) { return withStorageFindings(run, seen, error); };
  CCTL_TRY(std::vector<Planned> plans, decideUnderLock(run, seen).transform_error(completed));
  if (std::ranges::any_of(plans, [](const Planned& one) { return one.intent.is_recovery; }))
    change.giveUpOnHungHosts();
  CCTL_TRY(const DataChange data, lockGuestsOfPlans(run, plans));
  const std::vector<WantedService>& services = run.wanted.services;
  const ChangeMark mark =
      markOfRollout(plans, seen.desired, change.lease(services.front().service).holder());
  for (Planned& one : plans) {
    one.intent.change = mark;
    one.intent.is_undoable = run.edits.at(one.intent.service()).is_undoable;
  }
  for (size_t i = 0; i < plans.size(); ++i)
    CCTL_CHECK(prepareHosts(run, change, services[i], plans[i]).transform_error(completed));
  Operation& observer = change.observer();
  for (const WantedService& one : services)
    if (const SpecEdit& edit = run.edits.at(one.service); hasJobEdits(run.operation, one, edit))
      recordDeployCommits(observer, one, seen.desired.at(one.service),
                          change.lease(one.service).holder().id, edit);
  change.dropSnapshot();
  for (size_t i = 0; i < plans.size(); ++i) {
    std::vector<InstanceFailure>& failures = run.outcomes[i].failures;
    CCTL_TRY(failures,
             runCommandsBefore(services[i], plans[i],
                               Effects(run.operation, change.lease(services[i].service))));
    if (failures.empty()) continue;
    for (DeployOutcome& any : run.outcomes) {
      any.error = {Code::kRolledBack, failures.front().text()};
      any.not_begun = true;
    }
    describeFailure(run.operation, plans[i], run.outcomes[i]);
    return {};
  }
  const ImagePins pins(run.operation, plans);
  for (const Placed& owner : data.owners) planForStoppedGuests(owner, plans);
  CCTL_TRY(const GroupResult executed, executeWithGuestsStopped(run, change, plans, data));
  followUpCommits(run, change, plans, data, executed, observer);
  return {};
}

// However far the rollout has come, nobody must take it for done or retry it. The lock may have
// been taken during post_deploy, after the last write that would show it.
Result<void> checkNotRolledBack(const GroupRun& run, const Change& change) {
  for (const WantedService& one : run.wanted.services) {
    Lease& lease = change.lease(one.service);
    if (one.manifest().hooks.post_deploy ? lease.confirm() : lease.held()) continue;
    if (const auto who = lease.rolledBackBy())
      return fail(Code::kRolledBack,
                  "{0} {1}: interrupted by {2}, who rolls it back; see 'clusterctl history {0}'",
                  one.service, one.version, *who);
  }
  return {};
}

// A refusal is no failed deploy, which a later rollback would take for the change to undo. But a
// rollout that this command has interrupted does not go on, so something has changed.
Error noteRefusal(const GroupRun& run, Change& change, Error error) {
  if (error.code != Code::kRefused) return error;
  for (const WantedService& one : run.wanted.services)
    change.note(one.service, {change.lease(one.service).holder().from, "", {}});
  if (run.wanted.services.front().options.takes_over.empty()) return error;
  return {Code::kPartial,
          error.message + "\nthe rollout that was running is interrupted; see 'clusterctl status'"};
}

}  // namespace

Result<Changed> pushThenLock(GroupRun& run) {
  const bool hurries =
      run.operation.runtime().rules().gives_up_on_hung_hosts && isStatelessRollback(run);
  const auto pings = watchForHungHosts(run.operation, [hurries] { return hurries; });
  CCTL_TRY(const ChangeRequest request, prepareBeforeLock(run));
  const auto work = [&](Change& change) -> Result<ChangeEnd> {
    const Result<void> changed = changeUnderLock(run, change);
    CCTL_CHECK(checkNotRolledBack(run, change));
    if (!changed) return fail(noteRefusal(run, change, changed.error()));
    for (const DeployOutcome& one : run.outcomes) change.finish(one.service, one.end());
    return ChangeEnd();
  };
  const auto is_rolled_back = [](const DeployOutcome& one) {
    return one.error && one.error->code == Code::kRolledBack;
  };
  Result<Changed> changed;
  run.standbys.runBeside(run.operation, [&] {
    changed = runTransaction(run.operation, request, work);
    return !std::ranges::all_of(run.outcomes, is_rolled_back);
  });
  return changed;
}

// A removal comes before a rollout only if it must free a fixed port for it.
Result<Changed> removeService(GroupRun& run) {
  Operation& operation = run.operation;
  const WantedService wanted = run.wanted.services.front();
  CCTL_CHECK(reserveRoutes(operation, operation.inventory(), wanted.service));
  CCTL_CHECK(checkRoutesPassed(operation, wanted.service, run.later));
  const auto work = [&](Change& change) -> Result<ChangeEnd> {
    CCTL_TRY(const Seen seen, observe(operation, run.wanted, Depth::kPlan));
    CCTL_TRY(const std::vector<Planned> plans, decideUnderLock(run, seen));
    change.note(wanted.service, {plans.front().snapshot.desired.version, "", {}});
    CCTL_TRY(const PlanOutcome done, executeAndCommit(operation, change, plans.front()));
    run.outcomes.front().takeResult(plans.front(), done);
    if (done.went_through) run.on_commit({wanted.service}, operation);
    return run.outcomes.front().end();
  };
  return runTransaction(operation, {wanted.action, {wanted.service}, wanted.options.lock_wait, ""},
                        work);
}

}  // namespace cctl::ops

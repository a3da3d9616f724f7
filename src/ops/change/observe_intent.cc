#include "ops/change/observe_intent.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "model/config/unset_keys.h"
#include "model/render/render.h"
#include "model/render/secret_uses.h"
#include "model/render/variables.h"
#include "ops/backup/restore_plan.h"
#include "ops/change/observe_placement.h"
#include "ops/change/rotated_secrets.h"
#include "ops/checkout/inventory_commit.h"
#include "ops/checkout/settings_marks.h"
#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/data/data_copy.h"
#include "ops/engine/execute_intent.h"
#include "ops/placement/host_sizes.h"
#include "ops/placement/scaling.h"
#include "ops/plan/desired_edits.h"
#include "ops/plan/ownership.h"
#include "ops/plan/targets.h"
#include "ops/plan/unfit_hosts.h"
#include "ops/rendering/deployed.h"
#include "ops/rendering/render_context.h"
#include "ops/rendering/sandbox_arrival.h"
#include "ops/runs/job_runs.h"

namespace cctl::ops {
namespace {

// The manifest's own variables return with it.
VariableSet withDeployedValues(VariableSet own, const VariableSet& deployed,
                               const Manifest& manifest) {
  Json facts = Json::parse(own.facts);
  const Json theirs = Json::parse(deployed.facts);
  for (const auto& [name, value] : theirs.at("vars").items())
    if (!manifest.vars.contains(name) && facts.at("vars").contains(name))
      copyVariable(theirs, name, facts);
  own.facts = dumpJson(facts);
  own.hidden.append_range(deployed.hidden);
  return own;
}

bool hasAllVariables(const VariableSet& own, const VariableSet* deployed,
                     const Manifest& manifest) {
  if (deployed == nullptr) return false;
  const Json needed = Json::parse(own.facts).at("vars");
  const Json known = Json::parse(deployed->facts).at("vars");
  for (const auto& [name, value] : needed.items())
    if (!manifest.vars.contains(name) && !known.contains(name)) return false;
  return true;
}

// Empty if the inventory's values apply. Only a committed one may fill in what is not deployed.
Result<std::vector<VariableSet>> keptVariables(Operation& operation, const WantedService& wanted,
                                               const Desired& desired, const Intent& intent) {
  std::vector<VariableSet> merged;
  const std::vector<VariableSet> own =
      wanted.keeps_variables ? usedVariables(*wanted.inventory, wanted.manifest()) : merged;
  if (own.empty()) return merged;
  RunSetting setting = intent.setting;
  setting.values = deployedTarget(desired).values;
  const std::vector<HostName> hosts = hostsOf(intent.reachable());
  CCTL_TRY(const RolloutValues deployed, recordedValues(operation, setting, hosts));
  for (const HostName& host : hosts)
    if (const VariableSet* needed = variablesOf(own, host);
        needed != nullptr && operation.secrets.runs_sources &&
        !hasAllVariables(*needed, variablesOf(deployed.variables, host), wanted.manifest()))
      CCTL_CHECK(checkCommitted(operation));
  for (VariableSet rest : own) {
    for (const VariableSet& theirs : deployed.variables) {
      VariableSet both = withDeployedValues(rest, theirs, wanted.manifest());
      std::erase_if(both.hosts, [&](const HostName& host) { return !theirs.hosts.contains(host); });
      std::erase_if(rest.hosts, [&](const HostName& host) { return theirs.hosts.contains(host); });
      if (!both.hosts.empty()) merged.push_back(std::move(both));
    }
    if (!rest.hosts.empty() && (merged.empty() || checkCommitted(operation)))
      merged.push_back(std::move(rest));
  }
  return merged;
}

// A master reads no source, so it finishes an open rollout with the secrets that were staged for
// it.
Result<SecretValues> secretsOfDeploy(Operation& operation, const WantedService& wanted,
                                     const Desired& desired, RunSetting setting) {
  if (operation.secrets.runs_sources || operation.secrets.sent || !wanted.names_version ||
      desired.rolling_to != wanted.version.str())
    return loadSecrets(operation, wanted);
  setting.values = stagedRevision(desired);
  CCTL_TRY(RolloutValues staged, recordedValues(operation, setting, {}, DeployHooks::kInclude));
  return std::move(staged.secrets);
}

Result<void> addContext(Operation& operation, const WantedService& wanted, const Desired& desired,
                        Intent& intent) {
  if (wanted.isMove()) {
    intent.setting.values = targetOf(desired, wanted.moves.begin()->first).values;
    const Placement rendered = withMoved(intent.peers, intent.instances);
    CCTL_TRY(intent.setting, withDeployedContext(operation, intent.setting, rendered));
    return {};
  }
  const auto context = std::make_shared<RenderContext>();
  CCTL_TRY(SecretValues secrets, secretsOfDeploy(operation, wanted, desired, intent.setting));
  CCTL_TRY(context->secrets,
           keepRotatedSecrets(operation, wanted, desired, intent.setting, std::move(secrets)));
  CCTL_CHECK(
      addMemberLists(operation, *wanted.inventory, wanted.manifest(), intent.instances, *context));
  CCTL_TRY(context->variables, keptVariables(operation, wanted, desired, intent));
  intent.setting.context = context;
  return {};
}

// A value that the hosts have stored stays in use, because another checkout may have its source.
void warnOfSpares(Operation& operation, const Intent& intent, const HostErrors& spares) {
  const Inventory& inventory = *intent.setting.inventory;
  SecretValues known = intent.setting.context->secrets;
  known.merge(currentStoredValues(operation, intent.service(),
                                  neededSecrets(inventory, intent.manifest(), DeployHooks::kSkip))
                  .value_or(SecretValues()));
  const HostErrors barred = hostsWithoutSecrets(operation, inventory, intent.manifest(), known);
  for (const auto& [host, why] : spares)
    operation.warnOnce(intent.service().str(),
                       fmt::format("{} {}: {}", host,
                                   barred.contains(host)
                                       ? "cannot take an instance"
                                       : "keeps its stored value, and can still take an instance",
                                   why.message));
}

// The instances on a host that lacks its value of a secret stay as they are.
Result<void> leaveOutHostsWithoutSecrets(Operation& operation, const Desired& desired,
                                         Intent& intent) {
  const std::vector<HostName> used = hostsOf(intent.reachable());
  HostErrors unfit;
  HostErrors spares;
  for (const auto& [host, why] :
       hostsWithoutSecrets(operation, *intent.setting.inventory, intent.manifest(),
                           intent.setting.context->secrets))
    if (std::ranges::count(used, host) > 0)
      unfit.emplace(host, Error{Code::kNotFound, fmt::format("{}: {}", host, why.message)});
    else if (!intent.isMove())
      spares.emplace(host, why);
  if (!spares.empty()) warnOfSpares(operation, intent, spares);
  if (unfit.empty()) return {};
  const Error refusal{Code::kBadInput, fmt::format("{} was not changed: {}", intent.service(),
                                                   unfit.begin()->second.message)};
  CCTL_TRY(HostErrors skipped,
           hostsToSkip(intent.policy(), {.errors = unfit,
                                         .refusal = refusal,
                                         .has_other_host = hasOtherHost(intent, desired, unfit)}));
  intent.unfit.merge(skipped);
  return {};
}

// The instances that stay where they are during a move, if their config lists the moved ones.
Placement findPeers(const WantedService& wanted, const Desired& desired, const Intent& intent) {
  if (!wanted.isMove() || !usesPeers(wanted.manifest(), wanted.inventory->templates)) return {};
  const Placement before = placementOf(wanted.service, desired);
  if (movesBetween(before, intent.instances).empty()) return {};
  Placement peers = instancesNotIn(before, intent.instances);
  std::erase_if(peers, [&](const Placed& one) {
    return std::ranges::count(intent.other_hosts, one.host) == 0 || intent.skips(one.host);
  });
  return peers;
}

Result<SettingsMark> settingsMarkOf(Operation& operation, const WantedService& wanted,
                                    const Desired& desired) {
  if (wanted.isMove()) return desired.settings;
  if (wanted.overruled) return wanted.overruled->mark;
  CCTL_TRY(const std::string sending,
           sendingMark(operation, wanted.inventory->applicationOf(wanted.service)));
  return markAfterRollout(*wanted.inventory, wanted.manifest(), wanted.version, desired, sending,
                          wanted.isRollback());
}

// The desired state as it will be once interrupted moves are recorded.
Result<Desired> readFollowed(Operation& operation, const WantedService& wanted) {
  CCTL_TRY(Desired desired, readDesired(operation.registers, wanted.service));
  if (desired.rolling_to.empty() || wanted.isMove()) return desired;
  CCTL_TRY(const Snapshot snapshot,
           observeService(operation, wanted.service, allHosts(operation.inventory())));
  std::vector<Drift> moves = findDifferences(snapshot, nullptr);
  std::erase_if(moves, [](const Drift& one) { return one.kind != Wrong::kUnrecordedMove; });
  desired = snapshot.desired;
  recordDifferences(std::move(moves), snapshot).apply(desired);
  return desired;
}

// A restore copies the data only for the sake of files that its snapshot lacks. Only the load will
// show what a script has dumped, so any SQLite database counts, if the disk can still be read.
Result<bool> hasFilesToKeep(Operation& operation, const WantedService& wanted,
                            const Placed& source) {
  const BackupSnapshot& snapshot = wanted.restore->snapshot;
  const bool is_certain = restoreKeepsFiles(snapshot, wanted.manifest());
  if (!is_certain && !snapshot.is_dump) return false;
  const auto found =
      inspectData(operation, source.host,
                  {.instance = operation.ref(source.instance), .finds_sqlite = !is_certain});
  if (!found) return is_certain ? fail(found.error()) : Result<bool>(false);
  return !found->empty && found->storage.absent.empty() &&
         (is_certain || (found->has_sqlite && found->unreadable.empty()));
}

Result<void> addRestore(Operation& operation, const WantedService& wanted, const Desired& desired,
                        Intent& intent) {
  if (!wanted.isMove() && (intent.instances.size() != 1 || !intent.handovers.empty()))
    return fail(Code::kStalePlan,
                "{} was not restored: its placement has changed; run 'clusterctl apply' first",
                wanted.service);
  const auto& [id, host] = intent.instances.front();
  if (!desired.placement.contains(id.index))
    return fail(Code::kStalePlan, "{} was not restored: it was removed meanwhile", id);
  intent.released.insert(id.index);
  Handover& handover = intent.handovers.try_emplace(id, Handover{host}).first->second;
  handover.restore = wanted.restore;
  if (!handover.copies_data) return {};
  CCTL_TRY(handover.copies_data, hasFilesToKeep(operation, wanted, {id, handover.from}));
  return {};
}

Result<void> checkJobCanLeave(Operation& operation, const WantedService& wanted, const Move& move) {
  if (wanted.stateful || !mayRunOnUnreachable(operation, wanted.manifest(), move.from)) return {};
  const std::string finding = fmt::format(
      "{} cannot be reached, and may go on running {} until a master or 'clusterctl sync' reaches "
      "it",
      move.from, move.id);
  if (!operation.allows_degraded && !wanted.isRollback())
    return fail(Code::kRefused,
                "{} was not moved: {}; bring that host back, or pass --allow-degraded if the job "
                "may run twice",
                move.id, finding);
  operation.warnOnce(move.id.text(), "may run twice: " + finding);
  return {};
}

// Adds what follows from instances that change their host: a stopped one runs again if a move names
// it, or if it leaves the host whose drain had stopped it. `--without-data` abandons unreachable
// hosts, whose number it returns.
Result<size_t> addMoves(Operation& operation, const WantedService& wanted, const Desired& desired,
                        const std::vector<Move>& moves, Intent& intent) {
  for (const auto& [index, host] : wanted.moves)
    if (!wanted.isAddition()) intent.released.insert(index);
  std::set<HostName> lost;
  size_t unreachable = 0;
  const bool gives_up = wanted.options.without_data || wanted.restore;
  for (const Move& move : moves) {
    if (isStopped(desired, move.id.index)) {
      CCTL_TRY(const HostMark mark, readHostMark(operation.registers, move.from));
      if (std::ranges::count(mark.stopped, move.id) > 0) intent.released.insert(move.id.index);
    }
    CCTL_CHECK(checkJobCanLeave(operation, wanted, move));
    if (!intent.stateful) continue;
    if (operation.inventory().findHost(move.from) == nullptr) {
      lost.insert(move.from);
    } else if (const auto host = operation.fleet.await(move.from); !host) {
      if (host.error().code == Code::kCancelled) return fail(host.error());
      if (!lost.insert(move.from).second) continue;
      ++unreachable;
      // It may have taken new writes while the command waited for the lock.
      if (gives_up && operation.registers.leaseOn(move.id.service) != nullptr &&
          operation.fleet.connectAgain(move.from, operation.cancel, Need::kPlaced))
        return fail(Code::kRefused, "{} was not moved: {} is back; run the same command again",
                    move.id, move.from);
    }
  }
  CCTL_TRY(intent.handovers,
           findHandovers(moves,
                         {intent.stateful, wanted.manifest().isJob(), gives_up,
                          wanted.manifest().backup && !wanted.manifest().isReplicaSet()},
                         lost));
  if (wanted.restore) CCTL_CHECK(addRestore(operation, wanted, desired, intent));
  return unreachable;
}

// A service that an operator has stopped gets no running instance by growing. One that only the
// drain of a host has stopped does.
Result<void> addStops(Operation& operation, const WantedService& wanted, const Desired& desired,
                      Intent& intent) {
  if (!isWhollyStopped(desired)) return {};
  if (wanted.starts_if_stopped) {
    intent.released.merge(stoppedIndexes(desired));
    return {};
  }
  const Placement before = placementOf(wanted.service, desired);
  const Placement added = instancesNotIn(intent.instances, before);
  if (added.empty()) return {};
  CCTL_TRY(const auto marks, readHostMarks(operation.registers));
  for (const auto& [id, host] : before)
    if (marks.contains(host) && std::ranges::count(marks.at(host).stopped, id) > 0) return {};
  for (const Placed& one : added)
    intent.stay_stopped[one.instance.index] = *stopOf(desired, before.front().instance.index);
  return {};
}

// Orphans on other hosts are removed too. Nothing belongs there, so none has to be reachable.
Result<void> addHosts(Operation& operation, const WantedService& wanted, const Desired& desired,
                      const Placement& before, size_t abandoned, Intent& intent) {
  const Inventory& inventory = operation.inventory();
  Placement concerned = intent.instances;
  for (const Placed& one : before)
    if ((!wanted.isMove() || wanted.moves.contains(one.instance.index)) &&
        inventory.findHost(one.host) != nullptr)
      concerned.push_back(one);
  const size_t may_miss =
      wanted.options.skip_unreachable ? kAnyNumber : intent.policy().most_unreachable + abandoned;
  CCTL_TRY(ConcernedHosts usable, awaitConcerned(operation, hostsOf(concerned), may_miss));
  intent.hosts = namesOf(usable.connected);
  intent.skipped = std::move(usable.skipped);
  for (const auto& [id, host] : intent.instances)
    if (wanted.isMove() && intent.skips(host))
      return fail(Code::kUnreachable, "nothing was moved: {} cannot go to {}, which is unreachable",
                  id, host);
  std::vector<HostName> others = eligibleHosts(*wanted.inventory, wanted.manifest());
  for (const std::string& host : desired.left_on) others.emplace_back(host);
  if (usesPeers(wanted.manifest(), wanted.inventory->templates))
    operation.fleet.begin(hostsWithInstances(inventory, {wanted.service, desired, {}, {}, {}}),
                          Need::kShim);
  others = inUseAmong(operation.fleet, {others.begin(), others.end()});
  intent.other_hosts = namesOf(connectedOf(operation.fleet, others));
  return {};
}

// Set if the placement only grows, and nothing asks for the new instances to come in batches.
std::optional<StartBounds> findScaleOut(Operation& operation, const WantedService& wanted,
                                        const NewPlacement& placement, const Intent& intent) {
  const Manifest& manifest = wanted.manifest();
  const Placement added = instancesNotIn(intent.reachable(), placement.before);
  if (placement.before.empty() || added.size() < 2 || wanted.stateful || manifest.stateful ||
      !movesBetween(placement.before, placement.after).empty() ||
      (!wanted.isAddition() &&
       (intent.batch || setsKey(manifest, "upgrade.batch") || manifest.upgrade.canary)) ||
      usesPeers(manifest, wanted.inventory->templates))
    return std::nullopt;
  std::map<HostName, size_t> starts;
  for (const Placed& one : added) ++starts[one.host];
  return findStartBounds(operation, starts, wanted.options.parallel);
}

}  // namespace

Result<SecretValues> loadSecrets(Operation& operation, const WantedService& wanted) {
  const auto load = [&](DeployHooks hooks) {
    return secretsFor(operation, *wanted.inventory, wanted.manifest(), wanted.secretsFrom(), hooks);
  };
  CCTL_TRY(SecretValues needed,
           load(wanted.hasHooks() ? DeployHooks::kInclude : DeployHooks::kSkip));
  const bool has_sources = operation.secrets.runs_sources || operation.secrets.sent;
  if (wanted.hasHooks() || !wanted.from_checkout || !has_sources) return needed;
  // A pipeline's hooks get the stored values. Not every operator can read those sources.
  return load(DeployHooks::kInclude).value_or(std::move(needed));
}

Result<SeenPlacement> observeIntent(Operation& operation, const WantedService& wanted,
                                    const Placements& earlier) {
  CCTL_TRY(const Desired desired, readFollowed(operation, wanted));
  CCTL_TRY(const NewPlacement placement, observePlacement(operation, wanted, desired, earlier));
  Intent intent{.action = wanted.isMove() ? Action::kMove : Action::kDeploy,
                .setting = {wanted.inventory.get(), &wanted.manifest(), wanted.version,
                            wanted.release_digest, nullptr, wanted.inventory},
                .instances = placement.after,
                .kind = wanted.isMove() && !wanted.isAddition() ? PlanKind::kMove : wanted.kind,
                .without_data = wanted.options.without_data,
                .waivers = {.skip_unreachable = wanted.options.skip_unreachable,
                            .no_rollback = !wanted.options.roll_back},
                .batch = wanted.options.batch,
                .force = wanted.options.force,
                .resumes = !wanted.isMove() && !wanted.isRollback() &&
                           desired.rolling_to == wanted.version.str(),
                .stateful = wanted.stateful,
                .scale = wanted.isAddition() ? wanted.scale : scaleFor(desired, wanted.manifest())};
  intent.unfit = wanted.unfit;
  intent.joins_recovery = wanted.joins_recovery;
  if (wanted.options.canary_only) {
    const Batch canary = wanted.manifest().upgrade.canary.value_or(Batch());
    intent.canary_only =
        wanted.has_canary ? canary.of(static_cast<int>(placement.after.size())) : 0;
  }
  CCTL_TRY(const size_t abandoned,
           addMoves(operation, wanted, desired, movesBetween(placement.before, placement.after),
                    intent));
  CCTL_CHECK(addStops(operation, wanted, desired, intent));
  CCTL_CHECK(addHosts(operation, wanted, desired, placement.before, abandoned, intent));
  intent.scale_out = findScaleOut(operation, wanted, placement, intent);
  CCTL_TRY(intent.settings, settingsMarkOf(operation, wanted, desired));
  intent.peers = findPeers(wanted, desired, intent);
  CCTL_CHECK(addContext(operation, wanted, desired, intent));
  CCTL_CHECK(leaveOutHostsWithoutSecrets(operation, desired, intent));
  if (wanted.from_checkout) CCTL_CHECK(postponeSandbox(operation, desired, intent));
  const std::vector<HostConnection*> targets = targetHosts(operation, intent);
  const std::vector<HostConnection*> hosts = connectedOf(operation.fleet, intent.hosts);
  return SeenPlacement{std::move(intent),
                       placement.before,
                       {targets.begin(), targets.end()},
                       {hosts.begin(), hosts.end()}};
}

Result<Intent> removalOf(Operation& operation, const ServiceName& service,
                         const ChangeOptions& options) {
  CCTL_TRY(const Snapshot known, readService(operation, service));
  const std::vector<HostName> hosts = hostsWithInstances(operation.inventory(), known);
  operation.fleet.begin(hosts, Need::kShim);
  CCTL_TRY(const ConcernedHosts usable, awaitConcerned(operation, hosts, options.mayMiss()));
  Intent intent{Action::kRemove, plainSetting(operation, service)};
  intent.hosts = namesOf(usable.connected);
  intent.skipped = usable.skipped;
  return intent;
}

}  // namespace cctl::ops

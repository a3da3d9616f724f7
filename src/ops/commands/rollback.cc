#include "ops/commands/rollback.h"

#include <algorithm>

#include "model/config/rollback_spec.h"
#include "model/config/spec_difference.h"
#include "model/render/render.h"
#include "ops/advice/remedies.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/spare_specs.h"
#include "ops/artifacts/specs.h"
#include "ops/checkout/checkout.h"
#include "ops/commands/interruption.h"
#include "ops/commands/rollback_kept.h"
#include "ops/commands/rollback_privilege.h"
#include "ops/core/command_snapshot.h"
#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/plan/rollback_targets.h"
#include "ops/serving/availability.h"
#include "ops/state/history.h"
#include "ops/state/lock.h"
#include "ops/state/superseded.h"

namespace cctl::ops {
namespace {

// Of the hosts that it was placed on then, those that there still are; else today's.
void keepKnownHosts(const Operation& operation, Manifest& then) {
  const Inventory& inventory = operation.inventory();
  std::vector<HostName>& hosts = then.place.hosts;
  const Manifest* today = inventory.findService(then.service);
  std::erase_if(hosts, [&](const HostName& host) {
    if (inventory.findHost(host) != nullptr) return false;
    operation.events.warning(host.str(), fmt::format("{} was placed there, and it is no host of "
                                                     "this inventory any more: left out",
                                                     then.service));
    return true;
  });
  if (hosts.empty() && then.place.group.empty() && today != nullptr) then.place = today->place;
}

// The version of the last deploy or apply, if that was put back, or killed before it had begun
// anything: what is there is what was good before it. Empty where somebody wants to get away from
// what is there.
Result<std::string> triedInVain(Operation& operation, const Desired& desired,
                                const ServiceName& service) {
  CCTL_TRY(const auto lock, readLock(operation.registers, service.str()));
  std::optional<ChangeRecord> last;
  bool was_done = false;
  if (lock && isLeftBehind(*lock, operation.identity) && !lock->holder.to.empty() &&
      lock->holder.bringsSpec()) {
    last = lock->holder;
    was_done = !desired.good.empty() && desired.good.front().at >= last->began;
  }
  constexpr uint64_t kLookedAt = 20;  // restarts and their like bring no version
  // A damaged history keeps nobody from going back.
  const auto history = readHistory(operation.registers, service, kLookedAt);
  if (!history && waitsForNext(history.error().code)) return fail(history.error());
  if (history && !last)
    for (const HistoryEntry& entry : history->entries) {
      if (entry.change.to.empty() || !entry.change.bringsSpec()) continue;
      last = entry.change;
      was_done = entry.end.ending == Ending::kDone || entry.end.ending == Ending::kPartial;
    }
  const bool in_vain = last && !last->goesBack() && (!was_done || last->to != desired.version);
  return in_vain ? last->to : std::string();
}

// The inventory may still have the same manifest.
Result<Spec> findSpec(Operation& operation, const ServiceName& service, const GoodSpec& wanted,
                      const std::vector<HostName>& hosts) {
  const Inventory& inventory = operation.inventory();
  if (const Manifest* today = inventory.findService(service);
      today != nullptr && specDigest(inventory, *today, Version(wanted.version)) == wanted.spec)
    return parseSpec(canonicalSpec(inventory, *today, Version(wanted.version)));
  return fetchSpec(operation, service, wanted.spec, hosts);
}

// What is deployed now; nullopt where nobody has it any more.
Result<std::optional<Spec>> deployedSpec(Operation& operation, const ServiceName& service,
                                         const Desired& desired,
                                         const std::vector<HostName>& hosts) {
  if (desired.spec_digest.empty()) return std::nullopt;
  auto spec = findSpec(operation, service, {desired.version, desired.spec_digest}, hosts);
  if (spec) return std::optional(std::move(*spec));
  if (spec.error().code != Code::kNotFound) return fail(spec.error());
  return std::nullopt;
}

// The good specs of one version that can still be had, by their digests; not what is deployed now.
Result<std::map<std::string, Spec>> goodSpecsOf(Operation& operation, const ServiceName& service,
                                                const Desired& desired, const std::string& version,
                                                const std::vector<HostName>& hosts) {
  std::map<std::string, Spec> specs;
  for (const GoodSpec& good : desired.good) {
    if (good.version != version || good.spec == desired.spec_digest) continue;
    auto spec = findSpec(operation, service, good, hosts);
    if (!spec && waitsForNext(spec.error().code)) return fail(spec.error());
    if (spec) specs.emplace(good.spec, std::move(*spec));
  }
  return specs;
}

// Those that differ from what is deployed now in their place alone: to go back to one of them would
// be to take capacity away, and leave the version that somebody wants to get rid of.
std::set<std::string> runningTheSame(const std::map<std::string, Spec>& specs, const Spec& now) {
  std::set<std::string> same;
  for (const auto& [digest, then] : specs)
    if (runsTheSame(then, now)) same.insert(digest);
  return same;
}

// What one service could return to.
struct Earlier : ProcessHistory {
  std::string failed{};  // the version of its last deploy, if that has failed
  std::vector<HostName> hosts{};
  std::optional<Spec> now{};
  std::map<std::string, Spec> specs{};
  bool repeats = false;           // a rollback that has missed some instances
  bool keeps_host_names = false;  // it returns to a named version, and undoes no edit of a route
};

Result<Spec> specToReturnTo(const Spec& then, const Manifest& now, bool keeps_host_names) {
  return placedAsNow(keeps_host_names ? withNewerHostNames(then, now) : then, now);
}

// An open rollback has recorded its good spec as merged with the deployed one. A move does not
// stand in the way of a named change.
void readOpenChange(Earlier& earlier, bool is_named) {
  const OpenChange open = openChangeOf(earlier.desired);
  earlier.is_unfinished = is_named ? open.changesSpec() : open.kind != OpenKind::kNone;
  earlier.resumed = open.kind == OpenKind::kRollback ? open.spec : "";
  if (earlier.repeats && !earlier.desired.good.empty()) {
    earlier.is_unfinished = true;
    earlier.resumed = earlier.desired.spec_digest;
  }
  for (const auto& [digest, then] : earlier.specs)
    for (const bool keeps_host_names : {false, true})
      if (const auto placed = specToReturnTo(then, earlier.now->manifest, keeps_host_names);
          placed && specDigest(*placed) == earlier.resumed) {
        earlier.resumed = digest;
        earlier.keeps_host_names = keeps_host_names;
        return;
      }
}

// While every instance crashes, the operator wants to leave the deployed version, whatever hotfix
// has failed since.
bool isAnyCrashing(Operation& operation, const ServiceName& process) {
  const Inventory& inventory = operation.inventory();
  return std::ranges::any_of(
      inventory.processesOf(inventory.applicationOf(process)), [&](const ServiceName& one) {
        const Result<Snapshot> snapshot = observeService(operation, one);
        if (!snapshot) return false;
        const std::vector<HostName> hosts = hostsOf(placementOf(one, snapshot->desired));
        return stateOf(*snapshot, {hosts.begin(), hosts.end()}).has_crashed;
      });
}

Result<void> findEarlier(Operation& operation, bool has_version, bool is_named,
                         const std::optional<RunningRollout>& interrupted, Earlier& found) {
  const Desired& desired = found.desired;
  const OpenChange open = openChangeOf(desired);
  if (!has_version && !is_named && open.kind == OpenKind::kNone && !desired.good.empty() &&
      !isUnprovenFix(desired)) {
    if (!interrupted) {
      CCTL_TRY(found.failed, triedInVain(operation, desired, found.service));
      if (!found.failed.empty() && desired.good.size() > 1 &&
          isAnyCrashing(operation, found.service))
        found.failed.clear();
    } else if (!interrupted->hasTakenEffect(found.service, desired)) {
      found.failed = interrupted->holders.begin()->second.to;
    }
  }
  found.hosts = hostsToAsk(operation.inventory(), desired);
  CCTL_TRY(found.now, deployedSpec(operation, found.service, desired, found.hosts));
  const bool resumes = open.kind == OpenKind::kRollback;
  if (found.now && !has_version && found.failed.empty() && (resumes || !open.changesSpec())) {
    CCTL_TRY(found.specs, goodSpecsOf(operation, found.service, desired,
                                      resumes ? open.version.str() : desired.version, found.hosts));
    found.same = runningTheSame(found.specs, *found.now);
  }
  found.keeps_host_names = has_version;
  readOpenChange(found, is_named);
  found.is_unfinished |= !found.failed.empty();
  return {};
}

std::string authorText(const ChangeMark& mark) {
  return mark.by.empty() ? "" : fmt::format(" by {} at {}", mark.by, formatTime(mark.at));
}

Error overtakenBy(const Desired& newest, const ServiceName& service, const std::string& change) {
  const ChangeMark mark = changeInEffect(newest);
  return {Code::kRefused,
          fmt::format("{0}: nothing was changed: its last change is not {1}, but {2}{3}; "
                      "'clusterctl status {0}' has the current advice",
                      service, change, mark.id, authorText(mark))};
}

void warnOfChoice(Operation& operation, const std::vector<Earlier>& processes,
                  const RollbackTargets& targets, const Version& version, bool interrupts) {
  const ServiceName name = operation.inventory().applicationOf(processes.front().service);
  for (size_t i = 0; i < processes.size(); ++i) {
    const Desired& desired = processes[i].desired;
    if (!targets[i] && !desired.placement.empty())
      operation.events.warning(
          processes[i].service.str(),
          fmt::format(
              "has never run with {}, so it stays as it is; 'clusterctl stop {}' stops it, and "
              "'deploy' and 'apply' with that version's manifest bring its processes back",
              version, processes[i].service));
  }
  if (interrupts ||
      std::ranges::any_of(processes, [](const Earlier& one) { return one.failed.empty(); }))
    return;
  const Remedies further = forBadChange({.service = processes.front().service,
                                         .desired = processes.front().desired,
                                         .inventory = &operation.inventory()});
  operation.events.warning(
      name.str(),
      fmt::format("the last change, to {}, failed, so this returns to {}, the last known good "
                  "version; '{}' goes back further",
                  processes.front().failed, processes.front().desired.last_good,
                  further.empty() ? fmt::format("clusterctl rollback {} VERSION", name)
                                  : further.front().command));
}

void addSettings(const Earlier& earlier, const WantedService& wanted, RollbackOutcome& outcome) {
  const auto target =
      parseSpec(canonicalSpec(*wanted.inventory, wanted.manifest(), wanted.version));
  if (!earlier.now || !target) return;
  for (std::string& name : differingSettings(*earlier.now, *target))
    if (std::ranges::count(outcome.settings, name) == 0)
      outcome.settings.push_back(std::move(name));
}

void warnOfHiddenValues(Operation& operation, const WantedService& wanted,
                        const std::vector<std::string>& settings) {
  for (const std::string& name : hiddenVariablesIn(*wanted.inventory, wanted.manifest()))
    for (const char* key : {"env.", "vars.", "vars_for."})
      if (std::ranges::count(settings, key + name) > 0)
        operation.warnOnce(
            wanted.service.str(),
            fmt::format("the hidden variable {} gets its earlier value, which may be revoked",
                        name));
}

void announceRollback(Operation& operation, const Desired& desired,
                      const RollbackOutcome& outcome) {
  const OpenChange open = openChangeOf(desired);
  const std::string left =
      open.changesSpec() && open.kind != OpenKind::kRollback ? open.version.str() : desired.version;
  std::vector<std::string> parts;
  if (left != outcome.version.str())
    parts.push_back(fmt::format("from version {} to {}", left, outcome.version));
  if (!outcome.settings.empty())
    parts.push_back(fmt::format("the edit of {}", fmt::join(outcome.settings, ", ")));
  if (!parts.empty())
    operation.events.phase(fmt::format("rolling back {}", fmt::join(parts, ", and ")));
}

// Whether it has never had this version, and still has another. It may have been stopped.
bool outlastsRollback(const Desired& desired, const std::string& version) {
  return !desired.placement.empty() &&
         std::ranges::count(desired.good, version, &GoodSpec::version) == 0;
}

// A rollback that has left a process or a failed instance exits 5, which asks for the same command
// again. That one keeps the target.
void continuePartialRollback(const Desired& newest, std::vector<Earlier>& processes) {
  const auto is_rollback = [](const std::optional<ChangeMark>& mark) {
    return mark && mark->isRollback();
  };
  const auto is_left = [&](const Earlier& one) {
    return outlastsRollback(one.desired, newest.version) || isPartlyRolledBack(one.desired);
  };
  // While a failed fix is deployed, every rollback since then was undone, so none is left to
  // finish.
  if (isUnprovenFix(newest)) return;
  if (isOpen(newest) || !(is_rollback(newest.changes.last) || is_rollback(newest.changes.begun)) ||
      std::ranges::none_of(processes, is_left))
    return;
  for (Earlier& one : processes) one.repeats = one.desired.version == newest.version;
}

// Before 0.6.0, a full list of good specs could lose the one before the last change.
void warnOfSkippedChange(Operation& operation, const Earlier& earlier, const Version& target) {
  const Desired& desired = earlier.desired;
  if (earlier.is_unfinished) return;
  if (!desired.changes.last && desired.good.size() == kMostGood && target.str() != desired.version)
    operation.warnOnce(
        "", fmt::format("an older clusterctl made the last change, and kept no earlier settings "
                        "of {}; this returns to version {}",
                        desired.version, target));
}

// Two people who answer one page must not undo each other's rollback.
Result<void> checkNotRolledBackYet(const Operation& operation, const ServiceName& name,
                                   const std::vector<Earlier>& processes, const Desired& newest) {
  const std::optional<ChangeMark> mark = finishedRollbackOf(newest);
  if (!mark || std::ranges::any_of(processes, &Earlier::is_unfinished)) return {};
  const Remedies ways = forFinishedRollback({.service = processes.front().service,
                                             .desired = newest,
                                             .inventory = &operation.inventory()});
  return fail(Code::kRefused, "{}: nothing was changed: {}", name,
              withRemedies(fmt::format("it was already rolled back to {}{}", newest.version,
                                       authorText(*mark)),
                           ways));
}

// After a wait for the lock, a plain rollback could mean another change.
Error withAdviceOnLock(Error error, const ServiceName& name, const std::string& change) {
  if (error.code == Code::kLocked && !change.empty())
    error.message += fmt::format(
        "; 'clusterctl rollback {} --change {}' is safe to repeat, because it undoes only that "
        "change",
        name, change);
  return error;
}

std::string whyNoSpareSpec(const Inventory& inventory, const ServiceName& service) {
  const Manifest* today = inventory.findService(service);
  const auto hidden = today ? hiddenVariablesIn(inventory, *today) : std::set<std::string>();
  if (hidden.empty()) return "";
  return fmt::format(
      "; its manifest has a hidden variable ({}), so only the hosts of its `place` "
      "keep its specs",
      fmt::join(hidden, ", "));
}

// Only undoing its removal brings a password back. The earlier version may need one, so the route
// does not simply stay open.
Result<void> checkRoutesStayOpen(const DeployRequest& request, const Earlier& earlier,
                                 const GoodSpec& good, const Spec& then) {
  const ChangeMark last = changeInEffect(earlier.desired);
  if (!earlier.keeps_host_names || earlier.is_unfinished || last.order == 0 ||
      last.replaced == good.spec)
    return {};
  for (const HttpRoute& route : then.manifest.routes)
    if (const HttpRoute* now = routeServing(earlier.now->manifest.routes, route.host, route.path);
        !route.auth_secret.empty() && now != nullptr && now->auth_secret.empty() &&
        now->redirect_to.empty())
      return fail(Code::kRefused,
                  "nothing was changed: {} would get its former password; 'clusterctl deploy {} "
                  "{}' returns to that version with today's manifest",
                  route.address(), request.service, good.version);
  return {};
}

Result<WantedService> resolveProcess(Operation& operation, Operation& seen,
                                     const DeployRequest& request, const Earlier& earlier,
                                     const GoodSpec& good, RollbackOutcome& outcome) {
  auto fetched = findSpec(operation, earlier.service, good, earlier.hosts);
  if (!fetched && fetched.error().code == Code::kNotFound)
    fetched.error().message +=
        whyNoSpareSpec(operation.inventory(), earlier.service) +
        fmt::format("; 'clusterctl deploy {} {}' returns to that version with today's manifest",
                    request.service, good.version);
  CCTL_TRY(Spec spec, std::move(fetched));
  const Spec recorded = spec;
  if (earlier.now) {
    CCTL_CHECK(checkRoutesStayOpen(request, earlier, good, spec));
    // A deployed spec without routes has no passwords to keep, so the manifest's count.
    if (const Manifest* today = operation.inventory().findService(earlier.service);
        today != nullptr && earlier.now->manifest.routes.empty() && !spec.manifest.routes.empty()) {
      CCTL_TRY(spec, placedAsNow(spec, *today));
    }
    CCTL_TRY(spec, specToReturnTo(spec, earlier.now->manifest, earlier.keeps_host_names));
  }
  reportKept(seen, earlier.desired, good, recorded, spec, outcome.kept);
  WantedService wanted =
      wantedFromInventory(operation, earlier.service, ChangeRecord::kGoesBack, request);
  wanted.version = spec.version;
  wanted.kind = PlanKind::kRollback;
  wanted.stateful |= spec.manifest.stateful;
  keepKnownHosts(operation, spec.manifest);
  wanted.inventory =
      std::make_shared<const Inventory>(withSpec(*wanted.inventory, std::move(spec)));
  return wanted;
}

// Makes the service's group consist of the hosts that have its instances.
Result<void> keepGroup(Operation& operation, WantedService& wanted) {
  const std::string group = wanted.manifest().place.group;
  CCTL_TRY(const Desired desired, readDesired(operation.registers, wanted.service));
  std::vector<HostName> hosts = hostsOf(placementOf(wanted.service, desired));
  Inventory inventory = *wanted.inventory;
  std::erase_if(hosts, [&](const HostName& host) { return !inventory.hosts.contains(host); });
  if (hosts.empty()) return {};
  for (const HostName& host : hosts) inventory.hosts.at(host).groups.insert(group);
  inventory.groups[group] = std::move(hosts);
  wanted.inventory = std::make_shared<const Inventory>(std::move(inventory));
  return {};
}

// The inventory's variables and groups apply only if it may take effect, and a master has not
// replaced it since the command began.
Result<std::vector<WantedService>> chooseSharedInputs(const Inventory* first, Operation& operation,
                                                      std::vector<WantedService> services) {
  for (WantedService& one : services) {
    const bool has_variables = !usedVariables(*one.inventory, one.manifest()).empty();
    const bool has_group =
        !one.manifest().place.group.empty() && one.manifest().place.group != "all";
    const bool keeps =
        (has_variables || has_group) &&
        (&operation.inventory() != first || !checkoutApplies(operation, CheckoutUse::kIfCurrent));
    one.keeps_variables = keeps && has_variables;
    // The inventory may have the very value that the unfinished rollout was spreading.
    if (has_variables && !keeps) {
      CCTL_TRY(const Desired desired, readDesired(operation.registers, one.service));
      one.keeps_variables = !one.options.takes_over.empty() || openChangeOf(desired).changesSpec();
    }
    if (keeps && has_group) CCTL_CHECK(keepGroup(operation, one));
  }
  return services;
}

// Under the lock: it would make the same choice again.
Result<void> checkStillDue(const Earlier& earlier, const std::string& change,
                           const std::string& target, const Planned& planned) {
  if (planned.snapshot.desired.revision == earlier.desired.revision) return {};
  Earlier stands = earlier;
  stands.desired = planned.snapshot.desired;
  readOpenChange(stands, !change.empty());
  // Somebody else has gone back to it, or did not come past it.
  if (!isOpen(stands.desired) && stands.desired.spec_digest == target) return {};
  if (const std::string due = changeToUndo(stands.desired);
      !change.empty() && due != change && due != changeToUndo(earlier.desired))
    return fail(overtakenBy(stands.desired, earlier.service, change));
  const auto choice = [](const Earlier& of) {
    return chooseGood(of, std::nullopt).value_or(GoodSpec()).spec;
  };
  if (choice(stands) == choice(earlier)) return {};
  return fail(Code::kStalePlan,
              "{}: nothing was changed: {} was deployed meanwhile; run the same command again",
              earlier.service, stands.desired.version);
}

// The versions from before an application got `processes` are in the history of its own name.
std::string adviceOnFormerService(Operation& operation, const Earlier& process) {
  const ServiceName application = operation.inventory().applicationOf(process.service);
  if (application == process.service) return "";
  std::string version;
  if (const auto history = readHistory(operation.registers, application, kHistoryKept))
    for (const HistoryEntry& one : history->entries)
      if (!one.change.from.empty() && one.change.from != process.desired.version)
        version = one.change.from;
  if (const auto former = readDesired(operation.registers, application);
      former && !former->version.empty() && former->version != process.desired.version)
    version = former->version;
  if (version.empty()) return "";
  return fmt::format(
      "; 'clusterctl deploy {} {}' returns to the version from before {} had processes",
      process.service, version, application);
}

// What a rollback chooses from. checkStillDue() repeats the choice under the lock.
registry::ReadSet registersOfChoice(const std::vector<ServiceName>& services) {
  registry::ReadSet wanted{.keys = {supersededKey({})}};
  for (const ServiceName& one : services)
    wanted.keys.insert(
        {"desired/" + one.str(), "lock/" + one.str(), "history/" + one.str(), supersededKey(one)});
  return wanted;
}

// The digests of all releases that it could return to, which tell whether the store has those.
registry::ReadSet registersOfReleases(const std::vector<Earlier>& processes) {
  registry::ReadSet wanted;
  for (const Earlier& one : processes)
    for (const GoodSpec& good : one.desired.good)
      wanted.keys.insert(releaseKey(one.service, Version(good.version)));
  return wanted;
}

// `seen` and `releases` answer from the snapshots of those two sets.
Result<void> returnToTargets(Operation& operation, Operation& seen, Operation& releases,
                             const DeployRequest& request, const std::vector<Earlier>& processes,
                             const std::optional<Version>& version, const std::string& change,
                             RollbackOutcome& outcome) {
  const Inventory& inventory = operation.inventory();
  auto chosen = chooseRollbackTargets({processes.begin(), processes.end()}, version);
  if (!chosen && !version)
    chosen.error().message += adviceOnFormerService(operation, processes.front());
  CCTL_TRY(const auto targets, std::move(chosen));
  Wanted wanted{.renew = std::bind_front(chooseSharedInputs, &inventory)};
  for (size_t i = 0; i < processes.size(); ++i) {
    const Desired& desired = processes[i].desired;
    outcome.leaves_process |= !targets[i] && desired.placement.size() > desired.held.size();
    if (!targets[i]) continue;
    CCTL_TRY(WantedService one,
             resolveProcess(operation, seen, request, processes[i], *targets[i], outcome));
    CCTL_CHECK(resolveDeployedRelease(releases, one));
    const std::string digest = specDigest(*one.inventory, one.manifest(), one.version);
    // While this waited for the lock, say, another version may have come to a good end.
    if (!version)
      one.approve = std::bind_front(checkStillDue, std::cref(processes[i]), change, digest);
    if (request.refuses_privilege)
      CCTL_CHECK(refuseGainedPrivilege(operation, desired, processes[i].now, one));
    addSettings(processes[i], one, outcome);
    warnOfHiddenValues(operation, one, outcome.settings);
    if (!version) warnOfSkippedChange(operation, processes[i], one.version);
    const Manifest* today = inventory.findService(one.service);
    outcome.differs |= !today || !isSpecOf(inventory, *today, one.version, digest);
    wanted.add(std::move(one));
  }
  CCTL_TRY(wanted.services, chooseSharedInputs(&inventory, operation, std::move(wanted.services)));
  outcome.version = wanted.services.front().version;
  announceRollback(
      operation,
      std::ranges::find(processes, wanted.services.front().service, &Earlier::service)->desired,
      outcome);
  warnOfChoice(operation, processes, targets, outcome.version, request.interrupts);
  auto deployed = rollOut(operation, wanted);
  const bool is_of_then = !deployed && deployed.error().code == Code::kBadInput &&
                          deployed.error().cause != Cause::kPortInUse;
  if (is_of_then)  // and names files of then
    return fail(deployed.error().context(fmt::format(
        "nothing was changed: {} {} as it was deployed then", request.service, outcome.version)));
  CCTL_TRY(outcome.processes, std::move(deployed));
  return {};
}

Result<RollbackOutcome> rollBackChange(Operation& operation, const DeployRequest& request,
                                       const std::optional<Version>& version,
                                       const std::string& change,
                                       const std::optional<RunningRollout>& interrupted) {
  const std::vector<ServiceName> names = operation.inventory().processesOf(request.service);
  CCTL_TRY(const auto snapshot, CommandSnapshot::read(operation, registersOfChoice(names)));
  Operation& seen = snapshot->operation();
  std::vector<Earlier> processes(names.size());
  std::vector<const Desired*> all;
  for (size_t i = 0; i < names.size(); ++i) {
    processes[i].service = names[i];
    CCTL_TRY(processes[i].desired, readDesired(seen.registers, names[i]));
    all.push_back(&processes[i].desired);
  }
  const Desired& newest = lastChanged(all);
  RollbackOutcome outcome;
  outcome.change = change;
  const auto is_named = [&](const Desired* one) {  // older builds leave each process its own ID
    return changeToUndo(*one) == change &&
           changeInEffect(*one).order == changeInEffect(newest).order;
  };
  if (!change.empty() && std::ranges::none_of(all, is_named)) {
    const std::optional<ChangeMark> undone = findUndone(all, change);
    if (!undone) return fail(overtakenBy(newest, request.service, change));
    for (Earlier& one : processes) one.repeats = isPartlyRolledBack(one.desired);
    if (std::ranges::none_of(processes, &Earlier::repeats)) {
      outcome.version = Version(newest.version);
      outcome.done = fmt::format("change {} was already undone{}", change,
                                 undone->isRollback() ? authorText(*undone) : "");
      return outcome;
    }
  }
  if (!version && change.empty()) continuePartialRollback(newest, processes);
  const registry::ReadSet digests = registersOfReleases(processes);
  Result<std::unique_ptr<CommandSnapshot>> releases;
  Result<void> found;
  const auto find_earlier = [&] {
    for (Earlier& one : processes)
      if (found) found = findEarlier(seen, version.has_value(), !change.empty(), interrupted, one);
  };
  runTogether(operation,
              {find_earlier, [&] { releases = CommandSnapshot::read(operation, digests); }});
  CCTL_CHECK(found);
  if (!releases) return fail(releases.error());
  const bool is_plain = !version && change.empty();
  if (is_plain && operation.runtime().rules().refuses_second_rollback)
    CCTL_CHECK(checkNotRolledBackYet(operation, request.service, processes, newest));
  if (!version && (openChangeOf(newest).changesSpec() ||
                   std::ranges::none_of(processes, &Earlier::is_unfinished)))
    outcome.change = changeToUndo(newest);
  const Result<void> done = returnToTargets(operation, seen, (*releases)->operation(), request,
                                            processes, version, change, outcome);
  if (!done)
    return fail(withAdviceOnLock(done.error(), request.service, is_plain ? outcome.change : ""));
  return outcome;
}

}  // namespace

Result<RollbackOutcome> rollback(Operation& operation, const DeployRequest& request,
                                 const std::optional<Version>& version, const std::string& change) {
  connectForChange(operation, operation.inventory().processesOf(request.service), Need::kPlaced);
  if (!request.interrupts)
    return rollBackChange(operation, request, version, change, std::nullopt)
        .transform_error(
            [&](const Error& error) { return withAdviceToInterrupt(operation, request, error); });
  CCTL_TRY(const RunningRollout running, findRunningRollout(operation, request));
  warnOfRunningHook(operation, running);
  DeployRequest own = request;
  own.takes_over = running.id;
  return rollBackChange(operation, own, version, change, running);
}

}  // namespace cctl::ops

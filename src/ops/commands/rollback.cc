#include "ops/commands/rollback.h"

#include <algorithm>

#include "model/config/rollback_spec.h"
#include "model/render/render.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/spare_specs.h"
#include "ops/artifacts/specs.h"
#include "ops/core/contacts.h"
#include "ops/plan/rollback_targets.h"
#include "ops/state/history.h"
#include "ops/state/lock.h"

namespace cctl::ops {
namespace {

std::string goodVersions(const Desired& desired) {
  std::vector<std::string> versions;  // one may have been good with several manifests
  for (const GoodSpec& good : desired.good)
    if (std::find(versions.begin(), versions.end(), good.version) == versions.end())
      versions.push_back(good.version);
  return versions.empty() ? "none" : fmt::format("{}", fmt::join(versions, ", "));
}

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
  if (lock && isLeftBehind(*lock, operation.identity) && !lock->holder.to.empty()) {
    last = lock->holder;
    was_done = !desired.good.empty() && desired.good.front().at >= last->began;
  }
  constexpr uint64_t kLookedAt = 20;  // restarts and their like bring no version
  // A damaged history keeps nobody from going back.
  const auto history = readHistory(operation.registers, service, kLookedAt);
  if (!history && waitsForNext(history.error().code)) return fail(history.error());
  if (history && !last)
    for (const HistoryEntry& entry : history->entries) {
      if (entry.change.to.empty()) continue;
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

// A roll-back that did not end was to the good spec in the place of now: back to the good one.
void findRolledBackTo(const std::map<std::string, Spec>& specs, const Spec& now, Desired& desired) {
  for (const auto& [digest, then] : specs)
    if (const auto placed = placedAsNow(then, now.manifest);
        placed && specDigest(*placed) == desired.rolling_back_to) {
      desired.rolling_back_to = digest;
      return;
    }
}

// What one service could return to.
struct Earlier {
  ServiceName service{};
  Desired desired{};
  bool has_failed = false;  // its last deploy, which `desired.rolling_to` then names
  std::vector<HostName> hosts{};
  std::optional<Spec> now{};
  std::map<std::string, Spec> specs{};
  std::set<std::string> same{};
};

Result<Earlier> findEarlier(Operation& operation, const ServiceName& service,
                            const std::optional<Version>& version) {
  Earlier found{service};
  Desired& desired = found.desired;
  CCTL_TRY(desired, readDesired(operation.registers, service));
  if (!version && desired.rolling_to.empty()) {
    CCTL_TRY(desired.rolling_to, triedInVain(operation, desired, service));
    found.has_failed = !desired.rolling_to.empty() && !desired.good.empty();
  }
  found.hosts = hostsToAsk(operation.inventory(), desired);
  CCTL_TRY(found.now, deployedSpec(operation, service, desired, found.hosts));
  if (!found.now || version) return found;
  if (desired.rolling_to.empty()) {
    CCTL_TRY(found.specs, goodSpecsOf(operation, service, desired, desired.version, found.hosts));
    found.same = runningTheSame(found.specs, *found.now);
  } else if (!desired.rolling_back_to.empty()) {
    CCTL_TRY(found.specs,
             goodSpecsOf(operation, service, desired, desired.rolling_to, found.hosts));
    findRolledBackTo(found.specs, *found.now, desired);
  }
  return found;
}

using RollbackTargets = std::vector<std::optional<GoodSpec>>;

// At least one is set.
Result<RollbackTargets> chooseTargets(const std::vector<Earlier>& processes,
                                      const std::optional<Version>& version) {
  std::vector<ProcessHistory> histories;
  RollbackTargets own;
  std::optional<Error> none;
  for (const Earlier& one : processes) {
    const auto good = chooseGood(one.service, one.desired, version, one.same);
    own.push_back(good ? std::optional(*good) : std::nullopt);
    histories.push_back({one.desired, own.back()});
    if (!good && !none) none = good.error();
  }
  if (std::ranges::none_of(own, [](const auto& one) { return one.has_value(); }))
    return fail(*none);
  return version ? own : chooseRollbackTargets(histories);
}

void warnOfChoice(Operation& operation, const std::vector<Earlier>& processes,
                  const RollbackTargets& targets, const Version& version) {
  const ServiceName name = operation.inventory().applicationOf(processes.front().service);
  for (size_t i = 0; i < processes.size(); ++i) {
    const Desired& desired = processes[i].desired;
    if (!targets[i] && !desired.placement.empty())
      operation.events.warning(
          processes[i].service.str(),
          fmt::format("has never run with {}, so it stays as it is; 'clusterctl stop {}' stops it",
                      version, processes[i].service));
  }
  if (!std::ranges::all_of(processes, &Earlier::has_failed)) return;
  const Desired& desired = processes.front().desired;
  operation.events.warning(
      name.str(),
      fmt::format("the last change, to {}, failed, so this returns to {}, the last known good "
                  "version; 'clusterctl rollback {} VERSION' goes back further",
                  desired.rolling_to, desired.last_good, name));
}

std::string whyNoSpareSpec(const Inventory& inventory, const ServiceName& service) {
  const Manifest* today = inventory.findService(service);
  const auto hidden = today ? hiddenVariablesIn(inventory, *today) : std::set<std::string>();
  if (hidden.empty()) return "";
  return fmt::format("; its manifest has a hidden variable ({}), so only the hosts of its `place` "
                     "keep its specs",
                     fmt::join(hidden, ", "));
}

Result<WantedService> resolveProcess(Operation& operation, const DeployRequest& request,
                                     const Earlier& earlier, const GoodSpec& good) {
  auto fetched = findSpec(operation, earlier.service, good, earlier.hosts);
  if (!fetched && fetched.error().code == Code::kNotFound)
    fetched.error().message +=
        whyNoSpareSpec(operation.inventory(), earlier.service) +
        fmt::format("; 'clusterctl deploy {} {}' returns to that version with today's manifest",
                    request.service, good.version);
  CCTL_TRY(Spec spec, std::move(fetched));
  if (earlier.now) {
    // A deployed spec without routes has no passwords to keep, so the manifest's count.
    if (const Manifest* today = operation.inventory().findService(earlier.service);
        today != nullptr && earlier.now->manifest.routes.empty() && !spec.manifest.routes.empty()) {
      CCTL_TRY(spec, placedAsNow(spec, *today));
    }
    CCTL_TRY(spec, placedAsNow(spec, earlier.now->manifest));
  }
  WantedService wanted =
      wantedFromInventory(operation, earlier.service, ChangeRecord::kGoesBack, request);
  wanted.version = spec.version;
  wanted.is_known_good = true;
  wanted.stateful |= spec.manifest.stateful;
  keepKnownHosts(operation, spec.manifest);
  wanted.inventory =
      std::make_shared<const Inventory>(withSpec(*wanted.inventory, std::move(spec)));
  CCTL_CHECK(resolveDeployedRelease(operation, wanted));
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
    if (keeps && has_group) CCTL_CHECK(keepGroup(operation, one));
  }
  return services;
}

// Under the lock: it would make the same choice again.
Result<void> checkStillDue(const Earlier& earlier, const std::string& target,
                           const Planned& planned) {
  Desired stands = planned.snapshot.desired;
  if (earlier.now) findRolledBackTo(earlier.specs, *earlier.now, stands);
  // Somebody else has gone back to it, or did not come past it.
  if (stands.rolling_to.empty() && stands.spec_digest == target) return {};
  const auto choice = [&](const Desired& desired) {
    const auto good = chooseGood(earlier.service, desired, std::nullopt, earlier.same);
    return good ? good->spec : "";
  };
  if (choice(stands) == choice(earlier.desired)) return {};
  return fail(Code::kStalePlan,
              "{}: nothing was changed: {} was deployed meanwhile; run the same command again",
              earlier.service, stands.version);
}

}  // namespace

Result<GoodSpec> chooseGood(const ServiceName& service, const Desired& desired,
                            const std::optional<Version>& version,
                            const std::set<std::string>& same) {
  const bool unfinished = !desired.rolling_to.empty();
  const auto fits = [&](const GoodSpec& good) {
    if (version) return good.version == version->str();
    // A roll-back that did not end goes on.
    if (unfinished && !desired.rolling_back_to.empty()) return good.spec == desired.rolling_back_to;
    return unfinished || (good.spec != desired.spec_digest && !same.contains(good.spec));
  };
  const auto found = std::find_if(desired.good.begin(), desired.good.end(), fits);
  if (found != desired.good.end()) return *found;
  if (version)
    return fail(
        Code::kNotFound,
        "{} {} was never deployed successfully here, or is pruned (good: {}); to try it, use "
        "'clusterctl deploy {} {}'",
        service, *version, goodVersions(desired), service, *version);
  return fail(Code::kNotFound, "there is nothing to go back to: {} has {}", service,
              desired.good.empty() ? std::string("no successfully deployed version")
                                   : "no good version but " + goodVersions(desired));
}

Result<RollbackOutcome> rollback(Operation& operation, const DeployRequest& request,
                                 const std::optional<Version>& version) {
  const Inventory& inventory = operation.inventory();
  connectForChange(operation, inventory.processesOf(request.service), Need::kPlaced);
  std::vector<Earlier> processes;
  for (const ServiceName& service : inventory.processesOf(request.service)) {
    CCTL_TRY(processes.emplace_back(), findEarlier(operation, service, version));
  }
  CCTL_TRY(const auto targets, chooseTargets(processes, version));
  Wanted wanted{.renew = std::bind_front(chooseSharedInputs, &inventory)};
  RollbackOutcome outcome;
  for (size_t i = 0; i < processes.size(); ++i) {
    if (!targets[i]) continue;
    CCTL_TRY(WantedService one, resolveProcess(operation, request, processes[i], *targets[i]));
    const std::string digest = specDigest(*one.inventory, one.manifest(), one.version);
    // While this waited for the lock, say, another version may have come to a good end.
    if (!version) one.approve = std::bind_front(checkStillDue, std::cref(processes[i]), digest);
    const Manifest* today = inventory.findService(one.service);
    outcome.differs |= !today || specDigest(inventory, *today, one.version) != digest;
    wanted.add(std::move(one));
  }
  CCTL_TRY(wanted.services, chooseSharedInputs(&inventory, operation, std::move(wanted.services)));
  outcome.version = wanted.services.front().version;
  warnOfChoice(operation, processes, targets, outcome.version);
  auto deployed = rollOut(operation, wanted);
  const bool is_of_then = !deployed && deployed.error().code == Code::kBadInput &&
                          deployed.error().cause != Cause::kPortInUse;
  if (is_of_then)  // and names files of then
    return fail(deployed.error().context(fmt::format(
        "nothing was changed: {} {} as it was deployed then", request.service, outcome.version)));
  CCTL_TRY(outcome.processes, std::move(deployed));
  return outcome;
}

}  // namespace cctl::ops

#include "ops/commands/prune.h"

#include <algorithm>

#include "ops/artifacts/retention.h"
#include "ops/core/command_snapshot.h"
#include "ops/effects/effects.h"
#include "ops/engine/transaction.h"
#include "ops/state/read_sets.h"
#include "protocol/releases.h"
#include "release/release_store.h"
#include "release/store_users.h"

namespace cctl::ops {
namespace {

// Returns the versions that a host still needs, with the reason.
std::map<std::string, std::string> pruneHosts(Operation& operation,
                                              const protocol::PruneRequest& request,
                                              PruneOutcome& outcome) {
  const auto hosts = connectedOf(operation.fleet, allHosts(operation.inventory()), outcome.missed);
  const auto replies = callEach<protocol::PruneReply>(
      operation, hosts, [&](const HostConnection&) -> const auto& { return request; },
      operation.cancel);
  std::map<std::string, std::string> needed;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!replies[i]) {
      outcome.missed.emplace(hosts[i]->name, replies[i].error());
      continue;
    }
    outcome.specs += replies[i]->specs;
    for (const protocol::PrunedRelease& one : replies[i]->releases) {
      outcome.items.push_back({hosts[i]->name.str(), one.version, one.size, one.kept_by});
      if (!one.kept_by.empty()) needed.emplace(one.version, "needed on " + hosts[i]->name.str());
    }
  }
  return needed;
}

// Records what this cluster still uses, and adds what others use to `needed`. A cluster that has
// recorded nothing may use any version.
Result<void> shareStore(const Operation& operation, const PruneRequest& request,
                        std::set<std::string> ours, const std::vector<std::string>& local,
                        std::map<std::string, std::string>& needed) {
  const Inventory& inventory = operation.inventory();
  const ServiceName name = inventory.applicationOf(request.service);
  for (const auto& [version, why] : needed) ours.insert(version);
  if (!request.dry_run)
    CCTL_CHECK(release::recordStoreUses(inventory.releases, inventory.cluster, name, ours,
                                        release::EarlierUses::kForget));
  CCTL_TRY(auto uses, release::readStoreUses(inventory.releases, name));
  uses.erase(inventory.cluster);
  for (const auto& [cluster, versions] : uses)
    for (const std::string& version : versions) needed.emplace(version, "used by " + cluster);
  for (const std::string& cluster : request.other_clusters)
    for (const std::string& version : uses.contains(cluster) ? std::vector<std::string>() : local)
      needed.emplace(version, fmt::format("{} may use it; deploy or prune there first", cluster));
  return {};
}

Result<void> pruneAll(Operation& operation, const PruneRequest& request, bool prunes_store,
                      const protocol::Caller& caller, PruneOutcome& outcome) {
  const release::ReleaseStore store(operation.inventory().releases);
  const ServiceName name = operation.inventory().applicationOf(request.service);
  CCTL_TRY(release::StoreListing listing, store.list(name));
  std::ranges::sort(listing.releases, {}, &release::ReleaseSummary::added);
  std::vector<std::string> local;
  for (const release::ReleaseSummary& info : listing.releases) local.push_back(info.version.str());
  CCTL_TRY(Desired desired, readDesired(operation.registers, request.service));
  std::set<std::string> used = versionsToKeep(desired, {}, request.keep);
  for (const ServiceName& process : operation.inventory().processesOf(name)) {
    if (process == request.service) continue;
    CCTL_TRY(const Desired other, readDesired(operation.registers, process));
    used.merge(versionsToKeep(other, {}, request.keep));
  }
  std::set<std::string> keep = versionsToKeep(desired, local, request.keep);
  keep.insert(used.begin(), used.end());
  // First, because a rollback must offer only what is there.
  if (std::erase_if(desired.good,
                    [&](const GoodSpec& good) { return !keep.contains(good.version); }) > 0 &&
      !request.dry_run) {
    operation.reached("forget good specs");
    CCTL_CHECK(recordEdit(operation, request.service, forgetGoodExcept(keep)));
  }
  protocol::PruneRequest on_hosts;
  on_hosts.service = request.service.str();
  on_hosts.keep.assign(keep.begin(), keep.end());
  on_hosts.keep_specs = specsToKeep(desired);
  on_hosts.dry_run = request.dry_run;
  on_hosts.caller = caller;
  std::map<std::string, std::string> needed = pruneHosts(operation, on_hosts, outcome);
  if (!prunes_store) return {};
  if (outcome.missed.empty()) CCTL_CHECK(shareStore(operation, request, used, local, needed));
  // What a host needs, the store keeps: it may have to be brought there again.
  for (const release::ReleaseSummary& info : listing.releases) {
    const std::string& version = info.version.str();
    if (keep.contains(version) || !outcome.missed.empty()) continue;
    outcome.items.push_back({"local store", version, info.size, needed[version]});
    if (needed[version].empty() && !request.dry_run) CCTL_CHECK(store.remove(name, info.version));
  }
  return {};
}

Result<PruneOutcome> pruneService(Operation& operation, const PruneRequest& request,
                                  bool prunes_store) {
  PruneOutcome outcome;
  if (request.dry_run) {
    CCTL_CHECK(checkUnlocked(operation, {request.service}, request.lock_wait));
    CCTL_CHECK(pruneAll(operation, request, prunes_store, operation.caller(0), outcome));
    return outcome;
  }
  // Under the lock, nobody begins to need what is about to go.
  const auto work = [&](Change& change) {
    const protocol::Caller caller = operation.caller(change.lease(request.service).token());
    return pruneAll(operation, request, prunes_store, caller, outcome).transform([] {
      return ChangeEnd();
    });
  };
  CCTL_CHECK(runTransaction(operation, {"prune", {request.service}, request.lock_wait, ""}, work));
  return outcome;
}

}  // namespace

std::vector<Result<PruneOutcome>> prune(Operation& operation,
                                        const std::vector<PruneRequest>& requests) {
  const std::vector<HostName> hosts = allHosts(operation.inventory());
  operation.fleet.begin(hosts, Need::kPlaced);
  operation.fleet.awaitAll(hosts);
  std::map<ServiceName, std::vector<size_t>> by_application;
  std::vector<ServiceName> services;
  for (const PruneRequest& request : requests) {
    by_application[operation.inventory().applicationOf(request.service)].push_back(services.size());
    services.push_back(request.service);
  }
  // A dry run takes no lock, so one batch serves all services.
  std::unique_ptr<CommandSnapshot> snapshot;
  if (std::ranges::all_of(requests, &PruneRequest::dry_run)) {
    auto read =
        CommandSnapshot::read(operation, registersOfServices({"lock/", "desired/"}, services));
    if (!read) return std::vector<Result<PruneOutcome>>(requests.size(), fail(read.error()));
    snapshot = std::move(*read);
  }
  const std::vector<std::pair<ServiceName, std::vector<size_t>>> applications(
      by_application.begin(), by_application.end());
  std::vector<Result<PruneOutcome>> outcomes(requests.size());
  const auto prune_application = [&](size_t at) {
    Operation own = snapshot ? snapshot->operation() : operation;
    const std::vector<size_t>& processes = applications[at].second;
    Result<PruneOutcome> last;
    for (const size_t i : processes) {
      if (last) last = pruneService(own, requests[i], i == processes.back());
      outcomes[i] = last;
    }
  };
  operation.runtime().forEach(applications.size(), itemsAtOnce(operation.fleet, hosts.size()),
                              prune_application);
  return outcomes;
}

}  // namespace cctl::ops

#include "ops/artifacts/retention.h"

#include <algorithm>

#include "ops/core/command_snapshot.h"
#include "ops/core/probe.h"
#include "ops/state/cluster_release.h"
#include "ops/state/history.h"
#include "protocol/host_room.h"
#include "protocol/staging.h"
#include "release/automatic_builds.h"

namespace cctl::ops {
namespace {

// Removes one release from the hosts. The request names it, because a list of releases to keep
// would also remove one that arrives meanwhile. Returns false if a host still needs it.
Result<bool> removeFromHosts(const Effects& effects, const HostedRelease& release) {
  Operation& operation = effects.operation();
  const protocol::ReleaseRemoveRequest request{release.service.str(), release.version,
                                               release.digest, effects.caller()};
  bool is_removed = true;
  for (const auto& removed :
       forEachOf<protocol::Empty>(operation.fleet, release.hosts, [&](const HostName& host) {
         return askHost(operation.fleet, host, request, operation.cancel);
       })) {
    if (!removed && removed.error().code != Code::kRefused)
      return fail(removed.error());  // refused: in use there
    is_removed &= removed.has_value();
  }
  if (is_removed)
    operation.events.step(release.service.str(),
                          fmt::format("old release {} removed", release.version));
  return is_removed;
}

// Removes old specs from the hosts. Failures are ignored, because the next deploy tries again.
void trimSpecs(const Effects& effects, const std::vector<HostName>& hosts, const Desired& desired) {
  Operation& operation = effects.operation();
  const protocol::SpecsTrimRequest request{.service = effects.service().str(),
                                           .keep = specsToKeep(desired),
                                           .keep_newest = operation.inventory().keep_releases,
                                           .caller = effects.caller()};
  std::ignore = forEachOf<protocol::Empty>(operation.fleet, hosts, [&](const HostName& host) {
    return askHost(operation.fleet, host, request, operation.cancel);
  });
}

// Returns the versions that the cluster still uses: those in `kept`, and those that a host needs.
Result<std::set<std::string>> removeAllExcept(const Effects& effects,
                                              const std::vector<HostedRelease>& hosted,
                                              const std::set<std::string>& kept) {
  Operation& operation = effects.operation();
  // Update the list of good versions first, so that a rollback never offers a removed release.
  CCTL_CHECK(recordEdit(operation, effects.service(), forgetGoodExcept(kept)));
  std::set<std::string> used = kept;
  Result<void> pruned;
  for (const HostedRelease& one : hosted) {
    if (kept.contains(one.version)) continue;
    if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
    const Result<bool> is_removed = removeFromHosts(effects, one);
    if (!is_removed)
      pruned = fail(is_removed.error());
    else if (!*is_removed)
      used.insert(one.version);
  }
  CCTL_CHECK(pruned);
  return used;
}

// What `release prune` keeps, and what a host may have for another reason than a past deploy.
// `hosted` is in the order of arrival.
Result<std::set<std::string>> versionsToRetain(Operation& seen, const Desired& desired,
                                               const std::vector<HostedRelease>& hosted) {
  const Inventory& inventory = seen.inventory();
  std::vector<std::string> versions;
  std::ranges::transform(hosted, std::back_inserter(versions), &HostedRelease::version);
  std::set<std::string> kept = versionsToKeep(desired, versions, inventory.keep_releases);
  CCTL_TRY(const ClusterRelease cluster, readClusterRelease(seen.registers));
  const auto running = std::ranges::find(hosted, desired.version, &HostedRelease::version);
  std::optional<History> history;
  for (const HostedRelease& one : hosted) {
    // Nobody has planned for its removal, so a host may have the only copy.
    if (!inventory.sets_keep_releases && (cluster.release.empty() || one.arrived < cluster.since))
      kept.insert(one.version);
    const bool is_passed_over =
        inventory.sets_keep_releases && running != hosted.end() && one.arrived < running->arrived;
    if (kept.contains(one.version) || is_passed_over ||
        std::ranges::count(desired.good, one.version, &GoodSpec::version) > 0)
      continue;
    if (!history) {
      CCTL_TRY(history, readHistory(seen.registers, one.service, kHistoryKept));
    }
    // `release push` has staged it, if no deploy has tried it since it arrived.
    const std::vector<HistoryEntry>& entries = history->entries;
    const auto has_tried = [&](const HistoryEntry& entry) {
      return entry.change.to == one.version;
    };
    if ((entries.empty() || entries.front().number == 1 || entries.front().ended < one.arrived) &&
        std::ranges::none_of(entries, has_tried))
      kept.insert(one.version);
  }
  return kept;
}

// Returns the service's desired state afterwards.
Result<Desired> pruneToRetained(const Effects& effects, const std::vector<HostName>& hosts,
                                bool has_skipped_hosts) {
  Operation& operation = effects.operation();
  const Inventory& inventory = operation.inventory();
  const ServiceName application = inventory.applicationOf(effects.service());
  HostErrors missed;  // ignored, because a later deploy prunes these hosts
  std::vector<HostedRelease> hosted;
  registry::ReadSet wanted{.keys = {"desired/" + effects.service().str(), kClusterReleaseKey}};
  for (const ServiceName& process : inventory.processesOf(application))
    wanted.keys.insert("desired/" + process.str());
  Result<std::unique_ptr<CommandSnapshot>> snapshot;
  runTogether(operation,
              {[&] { hosted = surveyReleases(operation, effects.service(), hosts, missed); },
               [&] { snapshot = CommandSnapshot::read(operation, wanted); }});
  if (!snapshot) return fail(snapshot.error());
  FencedRegisters& seen = (*snapshot)->operation().registers;
  const bool prunes_hosts = hosted.size() > inventory.keep_releases;
  std::set<std::string> kept;
  for (const ServiceName& process : inventory.processesOf(application)) {
    CCTL_TRY(const Desired desired, readDesired(seen, process));
    kept.merge(versionsToKeep(desired, {}, inventory.keep_releases));
    if (process == effects.service()) {
      CCTL_TRY(auto retained, versionsToRetain((*snapshot)->operation(), desired, hosted));
      kept.merge(retained);
    }
    if (!prunes_hosts) kept.merge(versionsToKeep(desired, {}, desired.good.size()));
  }
  if (prunes_hosts) {
    CCTL_TRY(kept, removeAllExcept(effects, hosted, kept));
  }
  // A host that has not answered may need any version.
  // The store is trimmed even if the hosts have few releases: a refused build reaches none of them.
  if (!has_skipped_hosts && missed.empty())
    CCTL_CHECK(release::trimStore(release::ReleaseStore(inventory.releases), inventory.cluster,
                                  application, kept, inventory.keep_releases));
  return readDesired(prunes_hosts ? operation.registers : seen, effects.service());
}

}  // namespace

std::set<std::string> versionsToKeep(const Desired& desired, const std::vector<std::string>& local,
                                     size_t keep) {
  std::set<std::string> kept;
  const auto add = [&](const std::string& version) {
    if (!version.empty()) kept.insert(version);
  };
  add(desired.version);
  add(desired.rolling_to);
  add(desired.last_good);
  // Keep at least two good versions: the one that runs, and the target of a rollback.
  const size_t good = std::min(desired.good.size(), std::max<size_t>(keep, 2));
  for (size_t i = 0; i < good; ++i) add(desired.good[i].version);
  for (const GoodSpec& one : desired.good)
    if (desired.changes.last && desired.changes.last->replaced == one.spec) add(one.version);
  for (size_t i = local.size() - std::min(keep, local.size()); i < local.size(); ++i) add(local[i]);
  return kept;
}

std::vector<std::string> specsToKeep(const Desired& desired) {
  std::vector<std::string> specs = {desired.spec_digest};
  if (desired.targets.open) specs.push_back(desired.targets.open->target.spec);
  for (const GoodSpec& good : desired.good) specs.push_back(good.spec);
  return specs;
}

void pruneAfterDeploy(const Effects& effects, bool names_version) {
  const Operation& operation = effects.operation();
  if (operation.inventory().keep_releases == 0) return;
  std::vector<HostName> hosts = operation.fleet.inUse();
  const size_t skipped =
      std::erase_if(hosts, [&](const HostName& host) { return operation.deaf.contains(host); });
  const Result<Desired> pruned = names_version
                                     ? pruneToRetained(effects, hosts, skipped > 0)
                                     : readDesired(operation.registers, effects.service());
  if (pruned) trimSpecs(effects, hosts, *pruned);
  if (!pruned && !operation.isCancelled())
    operation.events.warning(effects.service().str(),
                             "its old releases were not pruned: " + pruned.error().message);
}

}  // namespace cctl::ops

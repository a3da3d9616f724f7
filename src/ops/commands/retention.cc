#include "ops/commands/retention.h"

#include <algorithm>

#include "ops/commands/prune.h"
#include "ops/core/probe.h"
#include "protocol/host_room.h"
#include "protocol/staging.h"
#include "release/automatic_builds.h"

namespace cctl::ops {
namespace {

// It names each release, because a list of those to keep would remove one that arrives meanwhile.
// Returns false if a host still needs it.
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

// A later deploy trims a host that fails, or whose shim is too old.
Result<void> trimSpecs(const Effects& effects, const std::vector<HostName>& hosts) {
  Operation& operation = effects.operation();
  CCTL_TRY(const Desired desired, readDesired(operation.registers, effects.service()));
  const protocol::SpecsTrimRequest request{.service = effects.service().str(),
                                           .keep = specsToKeep(desired),
                                           .keep_newest = operation.inventory().keep_releases,
                                           .caller = effects.caller()};
  std::ignore = forEachOf<protocol::Empty>(operation.fleet, hosts, [&](const HostName& host) {
    return askHost(operation.fleet, host, request, operation.cancel);
  });
  return {};
}

// Returns the versions that the cluster still uses: those in `kept`, and those that a host needs.
Result<std::set<std::string>> removeAllExcept(const Effects& effects,
                                              const std::vector<HostedRelease>& hosted,
                                              const std::set<std::string>& kept) {
  Operation& operation = effects.operation();
  // First, because a rollback must offer only what is there.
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

Result<void> pruneToRetained(const Effects& effects, const std::vector<HostName>& hosts,
                             bool has_skipped_hosts) {
  Operation& operation = effects.operation();
  const Inventory& inventory = operation.inventory();
  const ServiceName application = inventory.applicationOf(effects.service());
  HostErrors missed;  // a later deploy prunes them
  const std::vector<HostedRelease> hosted =
      surveyReleases(operation, effects.service(), hosts, missed);
  const bool prunes_hosts = hosted.size() > inventory.keep_releases;
  std::set<std::string> kept;
  for (const ServiceName& process : inventory.processesOf(application)) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, process));
    kept.merge(process == effects.service()
                   ? versionsToRetain(desired, hosted, inventory.keep_releases)
                   : versionsToKeep(desired, {}, inventory.keep_releases));
    if (!prunes_hosts) kept.merge(versionsToKeep(desired, {}, desired.good.size()));
  }
  if (prunes_hosts) {
    CCTL_TRY(kept, removeAllExcept(effects, hosted, kept));
  }
  // A host that has not answered may need any version.
  if (has_skipped_hosts || !missed.empty()) return {};
  // Also if the hosts have few releases: the build of a refused deploy reaches none of them.
  return release::trimStore(release::ReleaseStore(inventory.releases), inventory.cluster,
                            application, kept, inventory.keep_releases);
}

}  // namespace

std::set<std::string> versionsToRetain(const Desired& desired,
                                       const std::vector<HostedRelease>& hosted, size_t keep) {
  std::vector<std::string> versions;
  std::ranges::transform(hosted, std::back_inserter(versions), &HostedRelease::version);
  std::set<std::string> kept = versionsToKeep(desired, versions, keep);
  const auto running = std::ranges::find(hosted, desired.version, &HostedRelease::version);
  for (const HostedRelease& one : hosted)
    if (running == hosted.end() || !one.arrived || one.arrived >= running->arrived)
      kept.insert(one.version);
  return kept;
}

void pruneAfterDeploy(const Effects& effects, bool names_version) {
  const Operation& operation = effects.operation();
  if (operation.inventory().keep_releases == 0) return;
  std::vector<HostName> hosts = operation.fleet.inUse();
  const size_t skipped =
      std::erase_if(hosts, [&](const HostName& host) { return operation.deaf.contains(host); });
  Result<void> pruned =
      names_version ? pruneToRetained(effects, hosts, skipped > 0) : Result<void>();
  if (pruned) pruned = trimSpecs(effects, hosts);
  if (!pruned && !operation.isCancelled())
    operation.events.warning(effects.service().str(),
                             "its old releases were not pruned: " + pruned.error().message);
}

}  // namespace cctl::ops

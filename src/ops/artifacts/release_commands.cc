#include "ops/artifacts/release_commands.h"

#include <algorithm>
#include <set>

#include "base/text.h"
#include "model/place/placement.h"
#include "ops/artifacts/host_check.h"
#include "ops/artifacts/preflight.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/stage.h"
#include "release/release_store.h"

namespace cctl::ops {
namespace {

std::vector<Result<PushOutcome>> checkEach(Operation& operation, const ReleaseInfo& info,
                                           const Manifest& manifest,
                                           const std::vector<HostConnection*>& hosts) {
  const HostCheck check(info, manifest);
  return forEachOf<PushOutcome>(
      operation.fleet, hosts, [&](HostConnection* host) -> Result<PushOutcome> {
        CCTL_TRY(const auto probed, askFacts(*host, check.factNames(), operation.cancel));
        CCTL_CHECK(check.judge(*host, probed));
        const auto there = host->shim->call<protocol::ReleaseContents>(
            protocol::ReleaseShowRequest{info.service.str(), info.version.str()},
            Deadline::in(kRequestTimeout), operation.cancel);
        if (!there && there.error().code != Code::kNotFound) return fail(there.error());
        return PushOutcome{!there};
      });
}

}  // namespace

Result<std::map<HostName, Result<PushOutcome>>> pushAhead(Operation& operation,
                                                          const ReleaseSource& release,
                                                          const std::vector<HostName>& hosts,
                                                          bool dry_run) {
  const Inventory& inventory = operation.inventory();
  const ReleaseInfo& info = release.info;
  CCTL_TRY(const Manifest* manifest, inventory.service(info.service.str()));
  if (release.isNone())
    return fail(Code::kUsage, "{} has `release: none`, so there is nothing to push", info.service);
  CCTL_CHECK(checkProgram(*manifest, info));

  operation.fleet.begin(inventory.registry_hosts, Need::kPlaced);
  CCTL_TRY(const Desired desired, readDesired(operation.registers, info.service));
  const std::vector<HostName> eligible = eligibleHosts(inventory, *manifest);
  std::set<HostName> wanted(eligible.begin(), eligible.end());
  for (const auto& [index, host] : desired.placement) wanted.insert(HostName(host));
  std::vector<HostName> names = hosts;
  std::erase_if(names, [&](const HostName& name) { return !wanted.contains(name); });
  if (names.empty())
    return fail(Code::kUsage, "{} may run on none of the selected hosts: see `place` and --limit",
                info.service);
  operation.fleet.begin(names, Need::kPlaced);

  CCTL_CHECK(dry_run
                 ? checkReleaseDigest(operation.registers, info.service, info.version, info.digest)
                 : recordRelease(operation.registers, info.service, release));
  HostErrors errors;
  const std::vector<HostConnection*> connected = connectedOf(operation.fleet, names, errors);
  if (!dry_run)
    operation.events.phase(fmt::format("pushing {} {} to {}", info.service, info.version,
                                       counted(connected.size(), "host")));
  const std::string no_spec;
  const auto pushed = dry_run ? checkEach(operation, info, *manifest, connected)
                              : stageOnEach(operation, {release, *manifest, no_spec}, connected);
  std::map<HostName, Result<PushOutcome>> results;
  for (const auto& [name, error] : countAsAway(errors)) results.emplace(name, fail(error));
  for (size_t i = 0; i < connected.size(); ++i) results.emplace(connected[i]->name, pushed[i]);
  return results;
}

Result<void> removeUndeployed(Operation& operation, const ServiceName& service,
                              const Version& version, bool dry_run) {
  const release::ReleaseStore store(operation.inventory().releases);
  // A damaged release can be removed too.
  const auto stored = store.load(service, version);
  if (!stored && stored.error().code == Code::kNotFound) return fail(stored.error());
  operation.fleet.begin(operation.inventory().registry_hosts, Need::kShim);
  bool was_deployed = false;
  for (const ServiceName& process : operation.inventory().processesOf(service)) {
    CCTL_TRY(const auto deployed, readReleaseDigest(operation.registers, process, version));
    // Local content that differs from the deployed content was never deployed.
    was_deployed |= deployed && (!stored || stored->digest == *deployed);
  }
  if (was_deployed)
    return fail(Code::kRefused,
                "{} {} was deployed or pushed, so a rollback may need it; remove old releases with "
                "'clusterctl release prune {}'",
                service, version, service);
  return dry_run ? Result<void>() : store.remove(service, version);
}

}  // namespace cctl::ops

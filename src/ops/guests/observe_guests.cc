#include "ops/guests/observe_guests.h"

#include <string>
#include <vector>

#include "model/core/data_path.h"
#include "ops/advice/refusals.h"
#include "ops/artifacts/host_check.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/stage.h"
#include "ops/engine/port_holders.h"
#include "ops/guests/guests.h"
#include "ops/plan/targets.h"
#include "ops/rendering/deployed.h"
#include "ops/rendering/render_context.h"

namespace cctl::ops {
namespace {

// Checks that the host has a program that the manifest names by an absolute path. A deploy would
// notice that at the start, but a move cannot be undone by then.
Result<void> checkProgramOfHost(Operation& operation, HostConnection& host,
                                const Manifest& manifest) {
  if (manifest.container) return {};
  const std::string& program = manifest.run.front().text;
  if (!program.starts_with('/') || program.contains("{{")) return {};
  CCTL_TRY(const auto probed, askFacts(host, {program}, operation.cancel));
  if (!probed.facts.interpreters || probed.facts.interpreters->contains(program)) return {};
  return fail(Code::kRefused, "the host has no program {}", program);
}

// The guest's manifest without its mounts of the owner's data. Those paths exist on the new host
// only after the move, so they cannot be checked before.
Manifest withoutMountsOfData(Manifest guest, const std::string& root) {
  if (guest.container)
    std::erase_if(guest.container->mounts, [&](const HostMount& mount) {
      const std::optional<DataPath> path = parseDataPath(root, mount.host);
      return path && path->owner.service == guest.data_of;
    });
  return guest;
}

Result<void> checkGuestFits(Operation& operation, const Desired& desired,
                            const Placement& arriving) {
  const Placed& first = arriving.front();
  const ServiceName& guest = first.instance.service;
  CCTL_TRY(HostConnection * host, operation.fleet.await(first.host));
  CCTL_TRY(const RunSetting setting,
           deployedSetting(operation, guest, targetOf(desired, first.instance.index)));
  const Manifest& manifest = *setting.manifest;
  CCTL_TRY(const ReleaseSource release,
           bringRelease(operation, guest, setting.version, true, FetchFiles::kWhenNeeded));
  const std::string spec = setting.spec();
  const Staging staging{
      .release = release, .manifest = manifest, .spec = spec, .has_new_hosts = true};
  CCTL_TRY(const auto whole, downloadIfNeeded(operation, staging, {host}, true));
  CCTL_CHECK(checkHostsFit(operation, (whole ? *whole : release).info,
                           withoutMountsOfData(manifest, host->root), {host}));
  CCTL_CHECK(checkProgramOfHost(operation, *host, manifest));
  CCTL_TRY(const TakenPorts taken,
           findTakenPorts(operation, manifest, planOf({StartStep{arriving}})));
  if (!taken.empty()) return fail(taken.begin()->second);
  CCTL_CHECK(withDeployedContext(operation, setting, arriving));
  return {};
}

}  // namespace

Result<void> checkGuestsFit(Operation& caller, const Placed& owner,
                            const std::set<ServiceName>& except) {
  // a copy, so that the caller caches no manifest that it may still change
  Operation operation = caller;
  CCTL_TRY(const auto all, readAllDesired(operation.registers));
  Refusals refusals;
  for (const ServiceName& guest : guestsOf(all, owner.instance.service)) {
    const Desired& desired = all.at(guest);
    Placement arriving;
    for (const Placed& one : placementOf(guest, desired))
      if (one.host != owner.host && !isStopped(desired, one.instance.index))
        arriving.push_back({one.instance, owner.host});
    if (arriving.empty() || except.contains(guest) || desired.spec_digest.empty() ||
        !operation.inventory().hasService(guest))
      continue;
    const Result<void> fits = checkGuestFits(operation, desired, arriving);
    if (fits) continue;
    const Code code = fits.error().code;
    if (code == Code::kCancelled || code == Code::kNoQuorum || code == Code::kUnreachable)
      return fail(fits.error());
    refusals.add(fail(Code::kRefused,
                      "nothing was changed: {0} uses the data of {1}, and cannot follow it to {2}: "
                      "{3}\nrepair that, or go on without it after 'clusterctl stop {0}'",
                      guest, owner.instance, owner.host, fits.error().message));
  }
  return refusals.result();
}

}  // namespace cctl::ops

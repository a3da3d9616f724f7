#include "ops/change/resolve_release.h"

#include <algorithm>
#include "ops/artifacts/image_checks.h"

namespace cctl::ops {
namespace {

// The processes of an application share their release, so the hosts of any of them will do. If the
// cluster cannot be asked, the local error stands.
Result<ReleaseSource> releaseFromHosts(Operation& operation, const ServiceName& name,
                                       const Version& version, bool dry_run, FetchFiles fetch,
                                       Error error) {
  const Inventory& inventory = operation.inventory();
  std::vector<ServiceName> processes = inventory.processesOf(inventory.applicationOf(name));
  std::stable_partition(processes.begin(), processes.end(),
                        [&](const ServiceName& one) { return one == name; });
  operation.fleet.begin(inventory.registry_hosts, Need::kShim);
  for (const ServiceName& process : processes) {
    const auto digest = readReleaseDigest(operation.registers, process, version);
    if (!digest && (digest.error().code == Code::kCancelled || !operation.secrets.runs_sources))
      return fail(digest.error());
    if (!digest)
      return fail(error.code,
                  "{}\nthe hosts were not searched, because the registry does not answer",
                  error.message);
    if (!*digest) continue;
    Result<ReleaseSource> brought = bringRelease(operation, process, version, dry_run, fetch);
    if (brought || brought.error().code != Code::kNotFound) return brought;
    error = brought.error();
  }
  return fail(std::move(error));
}

}  // namespace

Result<ReleaseSource> resolveRelease(Operation& operation, const ServiceName& name,
                                     const Version& version, const ReleaseSources& sources,
                                     bool dry_run, FetchFiles fetch) {
  const Inventory& inventory = operation.inventory();
  const ServiceName application = inventory.applicationOf(name);
  if (sources.given) return sources.given(application, version);
  Result<ReleaseSource> found = loadRelease(inventory, name, version, SystemClock().wall());
  if (found) return found;
  const Code lack = found.error().code;
  if (lack != Code::kNotFound && (lack != Code::kRefused || !sources.hosts_add_signatures))
    return found;
  CCTL_CHECK(checkLocalCopy(inventory, name, version));
  found = releaseFromHosts(operation, name, version, dry_run, fetch, found.error());
  if (found || found.error().code != Code::kNotFound) return found;
  if (!operation.secrets.runs_sources) return fail(releaseIsNowhere(application, version));
  const Manifest* manifest = inventory.findService(inventory.processesOf(name).front());
  return sources.image && manifest != nullptr && manifest->container
             ? sources.image(application, version)
             : found;
}

Result<void> setRelease(const ReleaseSource& release, WantedService& wanted) {
  wanted.release = release.forService(wanted.service);
  wanted.release_digest = release.info.digest;
  wanted.files = std::make_shared<const ReleaseInfo>(release.asStored());
  wanted.needs_setuid = programNeedingSetuid(wanted.manifest(), *wanted.release);
  return checkImageConfig(wanted.manifest(), *wanted.release);
}

Result<void> resolveDeployedRelease(Operation& operation, WantedService& wanted) {
  if (wanted.release) return {};
  const bool dry_run = wanted.options.dry_run;
  auto found = bringRelease(operation, wanted.sibling.empty() ? wanted.service : wanted.sibling,
                            wanted.version, dry_run, FetchFiles::kWhenNeeded,
                            wanted.isRollback() ? AlteredCopy::kUseHosts : AlteredCopy::kRefuse);
  // The hosts of the application's other processes may have the release, or its signatures.
  if (!found && (found.error().code == Code::kNotFound || found.error().code == Code::kRefused))
    found = resolveRelease(operation, wanted.service, wanted.version, {}, dry_run,
                           FetchFiles::kWhenNeeded);
  CCTL_CHECK(found);
  return setRelease(*found, wanted);
}

}  // namespace cctl::ops

#include "shim/platform/release_use.h"

#include <algorithm>

#include "model/core/host_paths.h"
#include "shim/data/entries.h"
#include "shim/releases/generation_files.h"
#include "shim/runs/in_progress.h"

namespace cctl::shim {
namespace {

// Whether a backup is being verified for the instance. That container has its own sandbox, and may
// outlast a deploy.
bool hasScratchInstance(const Host& host, const protocol::InstanceRef& ref) {
  return std::ranges::any_of(
      entriesAt(paths::instanceDir(host.root, ref.service, ref.index)),
      [](const std::string& name) { return name.starts_with(paths::kScratchPrefix); });
}

bool mayStartVersion(const Host& host, const InstanceRecord& instance, const std::string& version) {
  return std::ranges::any_of(instance.generations, [&](const GenerationRecord& one) {
    if (!one.up && !one.process && one.generation != instance.current &&
        !hasScratchInstance(host, instance.ref))
      return false;
    const auto spec = readGeneration(host.root, instance.ref, one.generation);
    return !spec || spec->version == version;
  });
}

}  // namespace

bool isReleaseInUse(const Host& host, const ReleaseManifest& release) {
  for (const InstanceRecord& instance : host.state.data().instances)
    if (instance.ref.service == release.service && mayStartVersion(host, instance, release.version))
      return true;
  return std::ranges::contains(runsInProgress(host.root, release.service), release.version,
                               &RunInProgress::version);
}

}  // namespace cctl::shim

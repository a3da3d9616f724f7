#include "shim/platform/unmarked_releases.h"

#include <tuple>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/os/discarded.h"
#include "shim/platform/release_use.h"
#include "shim/releases/generation_files.h"
#include "shim/releases/private_files.h"

namespace cctl::shim {
namespace {

constexpr size_t kMostWaitingRemovals = 1000;

}  // namespace

UnmarkedReleases::UnmarkedReleases(Host& host)
    : host_(host), remover_(host.loop, kMostWaitingRemovals) {
  timer_ = host_.loop.after(Millis(0), [this] {
    for (const ReleaseManifest* release : host_.store.releases(""))
      if (release->isUnmarked())
        watched_.emplace_back(host_.store.share(release->service, release->version));
    closeUnused();
  });
}

// A release stays open for one interval after each use, because its config check has no record.
void UnmarkedReleases::closeUnused() {
  constexpr Millis kInterval{60'000};
  std::erase_if(watched_, [](const auto& one) { return one.expired(); });
  for (const auto& one : watched_)
    if (const auto release = one.lock(); !release->copy->is_newly_used &&
                                         isOpenRelease(host_.store, *release) &&
                                         !isReleaseInUse(host_, *release))
      std::ignore = closeRelease(host_.store, *release);  // the next pass retries a failure
  for (const auto& one : watched_) one.lock()->copy->is_newly_used = false;
  for (const InstanceRecord& instance : host_.state.data().instances) removeLinkedTrees(instance);
  if (!watched_.empty()) timer_ = host_.loop.after(kInterval, [this] { closeUnused(); });
}

// Removes those whose release is closed or pruned. A start links its generation's tree again.
void UnmarkedReleases::removeLinkedTrees(const InstanceRecord& instance) {
  const auto& [service, index] = instance.ref;
  const std::string instance_dir = paths::instanceDir(host_.root, service, index);
  for (const GenerationRecord& one : instance.generations) {
    const std::string tree =
        paths::linkedReleaseDir(host_.root, service, index, static_cast<uint64_t>(one.generation));
    if (one.up || one.process || one.generation == instance.current || !exists(tree)) continue;
    const auto spec = readGeneration(host_.root, instance.ref, one.generation);
    if (!spec) continue;
    const ReleaseManifest* release = host_.store.find(service, spec->version);
    if ((release == nullptr || !isOpenRelease(host_.store, *release)) &&
        discardDir(tree, instance_dir))
      removeDiscarded(remover_, instance_dir);
  }
}

}  // namespace cctl::shim

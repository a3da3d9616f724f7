#include "shim/platform/unmarked_releases.h"

#include <tuple>

#include "shim/platform/release_use.h"
#include "shim/releases/private_files.h"

namespace cctl::shim {

UnmarkedReleases::UnmarkedReleases(Host& host) : host_(host) {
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
  if (!watched_.empty()) timer_ = host_.loop.after(kInterval, [this] { closeUnused(); });
}

}  // namespace cctl::shim

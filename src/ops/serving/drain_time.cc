#include "ops/serving/drain_time.h"

#include <algorithm>

#include "model/config/unset_keys.h"

namespace cctl::ops {

bool keepsVisitorsWaiting(const Manifest& manifest, const DrainSituation& situation) {
  return !manifest.routes.empty() && situation.comes_back && !situation.others_serve;
}

DrainTime drainTimeOf(const Manifest& manifest, const DrainSituation& situation) {
  constexpr Millis kSlowRequest = std::chrono::minutes(1);
  // The longest drain while visitors wait. A proxy holds a visitor for 30 seconds, which must also
  // cover the stop and the start.
  constexpr Millis kMostWhileVisitorsWait{10'000};
  DrainTime time{.least = manifest.upgrade.min_drain, .most = situation.planned};
  if (!setsKey(manifest, "upgrade.drain") && !situation.is_rollback) {
    time.most_if_queued = manifest.stop.grace;
    if (situation.others_serve) time.most_if_requested = kSlowRequest;
  }
  if (keepsVisitorsWaiting(manifest, situation))
    for (Millis* limit : {&time.least, &time.most, &time.most_if_queued})
      *limit = std::min(*limit, kMostWhileVisitorsWait);
  return time;
}

}  // namespace cctl::ops

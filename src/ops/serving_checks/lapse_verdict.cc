#include "ops/serving_checks/lapse_verdict.h"

namespace cctl::ops {

LapseVerdict judgeLapses(const Snapshot& now, const Progress& progress) {
  const ServiceState& before = progress.before;
  LapseVerdict verdict;
  size_t serving = 0;
  size_t lapsed = 0;
  size_t old_passing = 0;
  size_t old_failing = 0;
  for (const Replica& one : replicasOf(now)) {
    if (!one.isReady()) continue;
    const bool is_renewed = progress.results.started.contains(one.id());
    serving += one.serves() ? 1 : 0;
    if (!is_renewed && before.serving.contains(one.id()))
      ++(one.status->failing_check ? old_failing : old_passing);
    if (!one.status->failsRepeatedCheck()) continue;
    ++lapsed;
    if (is_renewed && !before.lapsed.contains(one.id()))
      verdict.lapsed.push_back({one.id(), one.endpoint->host,
                                "was ready, and now fails its readiness check",
                                one.status->failing_check->answer});
  }
  if (lapsed <= before.lapsed.size() || serving >= before.serving.size()) verdict.lapsed.clear();
  verdict.blames_change = old_passing > old_failing;
  verdict.old_lapse_too = old_failing > 0;
  verdict.half_serve = 2 * serving >= countWanted(now);
  return verdict;
}

}  // namespace cctl::ops

#include "ops/plan/contradictions.h"

#include <algorithm>
#include <cstdint>

#include "base/clock.h"

namespace cctl::ops {

std::vector<std::string> findContradictions(const Snapshot& snapshot,
                                            const std::vector<ObservedInstance>& updated) {
  if (updated.empty()) return {};
  uint64_t least_use = UINT64_MAX;
  Millis fastest_start = Millis::max();
  for (const ObservedInstance& one : updated) {
    const protocol::InstanceStatus* status = snapshot.current(one.host, one.id.index);
    if (status == nullptr) return {};
    least_use = std::min(least_use, one.difference.lower_memory_bound ? status->total_rss : 0);
    fastest_start = std::min(fastest_start,
                             one.difference.shorter_start_timeout ? status->start_took : Millis(0));
  }
  std::vector<std::string> found;
  const Difference& edit = updated.front().difference;
  if (edit.lower_memory_bound && *edit.lower_memory_bound < least_use)
    found.push_back(fmt::format("`restart.memory` is {}, but every instance uses {} or more",
                                humanSize(*edit.lower_memory_bound), humanSize(least_use)));
  if (edit.shorter_start_timeout && *edit.shorter_start_timeout < fastest_start)
    found.push_back(
        fmt::format("`health.start_timeout` is {}, but every instance took {} or more to start",
                    formatDuration(*edit.shorter_start_timeout), humanDuration(fastest_start)));
  return found;
}

}  // namespace cctl::ops

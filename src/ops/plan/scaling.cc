#include "ops/plan/scaling.h"

#include <algorithm>

#include "ops/plan/ownership.h"

namespace cctl::ops {

Placement withoutSurplusOn(const std::set<HostName>& down, Placement placed, size_t count) {
  for (auto one = placed.end(); one != placed.begin() && placed.size() > count;)
    if (down.contains((--one)->host)) one = placed.erase(one);
  return placed;
}

Result<void> checkAnyStaysUp(const ServiceName& service, const Desired& before,
                             const Placement& after, const std::set<HostName>& down) {
  const auto is_down = [&](const Placed& one) { return down.contains(one.host); };
  if (after.empty() || !std::ranges::all_of(after, is_down)) return {};
  for (const Placed& dropped : instancesNotIn(placementOf(service, before), after))
    if (!is_down(dropped) && !before.held.contains(dropped.instance.index))
      return fail(Code::kUnreachable,
                  "{}: nothing was changed: this would remove {}, and leave only instances on {}, "
                  "which cannot be reached; bring that back first",
                  service, dropped.instance, fmt::join(hostsOf(after), ", "));
  return {};
}

}  // namespace cctl::ops

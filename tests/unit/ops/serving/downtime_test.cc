#include <doctest/doctest.h>

#include "ops/serving/availability.h"

namespace cctl::ops {
namespace {

TEST_CASE("downtime: only a moment without any running instance counts") {
  const OldGeneration first{{ServiceName("web"), 0}, HostName("host1"), 1};
  const OldGeneration second{{ServiceName("web"), 1}, HostName("host2"), 1};
  const auto causes = [](const std::vector<OldGeneration>& ready, std::vector<Step> steps) {
    const std::vector<InstanceId> ids = instancesOf(ready);
    Plan plan;
    for (Step& step : steps)
      if (const auto* restart = std::get_if<RestartStep>(&step))
        plan.waves.push_back({"", {step, PublishStep{instancesOf(restart->items)}}});
    if (plan.waves.empty()) plan = planOf(std::move(steps));
    const std::optional<Dip> dip = findDeepestDip(plan, {ids.begin(), ids.end()});
    return dip && dip->left.empty();
  };
  const StartStep start{{first.place()}};
  CHECK(causes({first}, {StopStep{{first}}, start}));
  CHECK_FALSE(causes({first}, {start, StopStep{{first}}}));
  CHECK(causes({first}, {RestartStep{{first}}}));
  CHECK_FALSE(causes({first, second}, {RestartStep{{first}}, RestartStep{{second}}}));
  CHECK(causes({first, second}, {HoldStep{{first.place(), second.place()}}}));
  CHECK_FALSE(causes({}, {StopStep{{first}}, start}));
  CHECK(causes({first}, {HoldStep{{first.place()}}}));
  CHECK_FALSE(causes({first, second}, {HoldStep{{first.place()}}}));
}

}  // namespace
}  // namespace cctl::ops

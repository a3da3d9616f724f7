#include "ops/serving/downtime.h"

namespace cctl::ops {

std::vector<OldGeneration> endedBy(const Step& step) {
  if (const auto* stop = std::get_if<StopStep>(&step)) return stop->items;
  if (const auto* forget = std::get_if<ForgetStep>(&step)) return forget->items;
  if (const auto* restart = std::get_if<RestartStep>(&step)) return restart->items;
  if (const auto* follow = std::get_if<ReconfigureStep>(&step);
      follow != nullptr && follow->action == OnChange::kRestart)
    return follow->items;
  const auto* hold = std::get_if<HoldStep>(&step);
  return hold != nullptr ? currentGenerations(hold->items) : std::vector<OldGeneration>();
}

}  // namespace cctl::ops

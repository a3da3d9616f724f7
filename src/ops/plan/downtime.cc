#include "ops/plan/downtime.h"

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

bool hasDowntime(const std::vector<ObservedInstance>& observed, const Placement& unobserved,
                 const Plan& plan) {
  std::vector<OldGeneration> running = currentGenerations(unobserved);
  for (const ObservedInstance& one : observed)
    if (one.ready) running.push_back({one.id, one.host, one.generation});
  if (running.empty()) return false;
  for (const Wave& wave : plan.waves)
    for (const Step& step : wave.steps) {
      if (std::holds_alternative<StartStep>(step) && !isEmpty(step)) return false;
      const std::vector<OldGeneration> ended = endedBy(step);
      if (ended.empty()) continue;
      std::vector<OldGeneration> rest = running;
      for (const OldGeneration& one : ended)
        std::erase_if(rest, [&](const OldGeneration& old) {
          return old.id == one.id && old.host == one.host &&
                 (one.generation == 0 || old.generation == 0 || old.generation == one.generation);
        });
      if (rest.empty()) return true;
      if (!std::holds_alternative<RestartStep>(step)) running = std::move(rest);
    }
  return false;
}

}  // namespace cctl::ops

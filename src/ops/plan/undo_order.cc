#include "ops/plan/undo_order.h"

#include <algorithm>
#include <span>

namespace cctl::ops {

std::vector<InstanceId> takenDownByUndo(const Wave& wave, const Progress& progress) {
  std::vector<InstanceId> ids;
  for (const Step& step : wave.steps)
    if (const auto* restore = std::get_if<RestoreStep>(&step);
        restore != nullptr && restore->drains_new)
      for (const InstanceId& id : restore->items)
        if (restore->withheld.contains(id) ||
            std::ranges::count(progress.published, id, &Endpoint::instance) == 0)
          ids.push_back(id);
  return ids;
}

size_t keptByUndo(const Wave& wave, const Progress& progress) {
  if (progress.before.serving.empty() || progress.fails_visitors) return 0;
  size_t keeps = 0;
  for (const InstanceId& id : takenDownByUndo(wave, progress))
    if (const auto found = progress.keeps.find(id); found != progress.keeps.end())
      keeps = std::max(keeps, found->second);
  return keeps;
}

std::set<InstanceId> findRepaired(const Progress& progress) {
  std::set<InstanceId> repaired;
  if (progress.fails_visitors) return repaired;
  for (const auto& [id, running] : progress.results.started)
    if (progress.before.is_outage || progress.before.down.contains(id)) repaired.insert(id);
  for (const InstanceId& id : progress.failed()) repaired.erase(id);
  return repaired;
}

// The last wave concerns all instances, and stays last.
Plan undoBrokenFirst(const Plan& undo, const std::set<InstanceId>& serving) {
  Plan plan;
  for (const auto part_of : {without, onlyOf})
    for (const Wave& wave : std::span(undo.waves).first(undo.waves.size() - 1)) {
      Wave part{wave.title, {}};
      for (const Step& step : wave.steps) part.steps.push_back(part_of(step, serving));
      if (!std::ranges::all_of(part.steps, isEmpty)) plan.waves.push_back(std::move(part));
    }
  plan.waves.push_back(undo.waves.back());
  return plan;
}

}  // namespace cctl::ops

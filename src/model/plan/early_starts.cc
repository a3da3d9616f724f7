#include "model/plan/early_starts.h"

#include <algorithm>
#include <map>
#include <variant>
#include <vector>

namespace cctl {
namespace {

// The processes that run beside their successors in a wave. Empty unless the wave starts first.
std::vector<OldGeneration> surplusOf(const Wave& wave) {
  if (wave.steps.empty() || !std::holds_alternative<StartStep>(wave.steps.front())) return {};
  return itemsOf<DrainStep>(planOf(wave.steps));
}

bool fitOnHosts(const Wave& draining, const Wave& starting, std::map<HostName, size_t> room) {
  for (const Wave* wave : {&draining, &starting}) {
    const std::vector<OldGeneration> surplus = surplusOf(*wave);
    if (surplus.empty()) return false;
    for (const OldGeneration& one : surplus)
      if (room[one.host]-- == 0) return false;
  }
  return true;
}

}  // namespace

void markEarlyStarts(const PlanInput& input, Plan& plan) {
  if (!input.batch.beginsWithOne() || std::ranges::any_of(input.manifest->ports, &Port::socket))
    return;
  const std::map<HostName, size_t> room = input.batch.mostByHost(input.placement);
  for (size_t i = input.is_known_good ? 1 : 2; i < plan.waves.size(); ++i) {
    const Wave& previous = plan.waves[i - 1];
    plan.waves[i].starts_early =
        !previous.canary && previous.watched.empty() && fitOnHosts(previous, plan.waves[i], room);
  }
}

}  // namespace cctl

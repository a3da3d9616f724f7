#include "model/plan/first_batch.h"

#include <algorithm>
#include <set>

#include "model/config/defaults.h"
#include "model/config/master_service.h"
#include "model/config/unset_keys.h"

namespace cctl {
namespace {

bool hasReadinessCheck(const Manifest& manifest) {
  return !std::holds_alternative<NoProbe>(manifest.health.ready);
}

bool hasDefaultWatch(const Manifest& manifest) {
  return !manifest.isJob() && !setsKey(manifest, "upgrade.observe");
}

// The instances that get a new process or a new config.
std::vector<InstanceId> batchOf(const Wave& wave) {
  const Plan part = planOf(wave.steps);
  std::vector<InstanceId> ids = itemsOf<PublishStep>(part);
  ids.append_range(instancesOf(itemsOf<SignalStep>(part)));
  for (const ObservedInstance& one : itemsOf<ReloadStep>(part))
    if (!one.difference.isUpdate()) ids.push_back(one.id);
  return ids;
}

// Whether the wave stops every instance that has served without crashing, before it starts any.
bool stopsAllStable(const Wave& wave, const ServiceState& before) {
  if (std::holds_alternative<StartStep>(wave.steps.front())) return false;
  std::set<InstanceId> stable = before.serving;
  std::erase_if(stable, [&](const InstanceId& id) { return before.crashing.contains(id); });
  const std::vector<InstanceId> batch = batchOf(wave);
  return !stable.empty() && std::ranges::all_of(stable, [&](const InstanceId& id) {
    return std::ranges::count(batch, id) > 0;
  });
}

}  // namespace

Millis watchOfRecovery(const Manifest& manifest) {
  if (isBuiltIn(manifest.service)) return Millis(0);
  return hasDefaultWatch(manifest) ? kFirstBatchWatch
                                   : std::min(manifest.upgrade.observe, kFirstBatchWatch);
}

void watchFirstBatch(const Manifest& manifest, const ServiceState& before, bool is_upgrade,
                     Plan& plan) {
  // A replica set has rules of its own.
  if (!hasDefaultWatch(manifest) || manifest.isReplicaSet() || isBuiltIn(manifest.service)) return;
  const auto is_batch = [](const Wave& wave) { return !batchOf(wave).empty(); };
  for (auto wave = plan.waves.begin(); wave != plan.waves.end(); ++wave) {
    const bool upgrades = is_upgrade && !itemsOf<StartStep>(planOf(wave->steps)).empty();
    if (upgrades && !hasReadinessCheck(manifest)) return;  // see observeFirstBatch()
    if (!upgrades && std::none_of(wave + 1, plan.waves.end(), is_batch)) return;
    wave->watch = hasReadinessCheck(manifest) ? kFirstBatchWatch : kUncheckedObserve;
    wave->watched = batchOf(*wave);
    // If this batch will have to serve alone, it must last, whatever has made it crash before.
    const auto next = std::find_if(wave + 1, plan.waves.end(), is_batch);
    const bool serves_alone = upgrades && next != plan.waves.end() && stopsAllStable(*next, before);
    const size_t skipped = std::erase_if(wave->watched, [&](const InstanceId& id) {
      return (before.crashing.contains(id) && !serves_alone) || before.lapsed.contains(id);
    });
    if (!wave->watched.empty()) return;
    wave->skips_watch = skipped > 0;
  }
}

// Where the old instances have stopped first, clients do not wait for the observation.
void observeFirstBatch(const Manifest& manifest, Plan& plan) {
  if (!hasDefaultWatch(manifest) || hasReadinessCheck(manifest)) return;
  for (Wave& wave : plan.waves) {
    const std::vector<InstanceId> started = instancesOf(itemsOf<StartStep>(planOf(wave.steps)));
    if (started.empty()) continue;
    const ObserveStep observe{started, kUncheckedObserve};
    if (std::holds_alternative<StartStep>(wave.steps.front()))
      *std::ranges::find_if(wave.steps, [](const Step& step) {
        return std::holds_alternative<ObserveStep>(step);
      }) = observe;
    else
      wave.steps.emplace_back(observe);
    return;
  }
}

}  // namespace cctl

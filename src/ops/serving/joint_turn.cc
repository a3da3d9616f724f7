#include "ops/serving/joint_turn.h"

#include <algorithm>

namespace cctl::ops {
namespace {

// Adds the items of `step` to the step of the same kind, if there is one.
template <typename Kind>
bool mergeInto(std::vector<Step>& steps, const Step& step) {
  const auto same = std::ranges::find_if(steps, isStepOf<Kind>);
  if (same == steps.end() || !isStepOf<Kind>(step)) return false;
  std::get<Kind>(*same).items.append_range(std::get<Kind>(step).items);
  return true;
}

bool renewsInPlace(const Wave& wave) {
  return std::ranges::none_of(
             wave.steps, isStepOf<CommitMoveStep, ForgetStep, MarkStep, HoldStep, RestartStep>) &&
         renewsMember(wave);
}

}  // namespace

std::set<InstanceId> readyStandbys(const Members& members) {
  std::set<InstanceId> ready;
  for (const ReplicaSetMember& one : members)
    if (one.turn() == StopTurn::kReady) ready.insert(one.where.instance);
  return ready;
}

bool haveStandbysLapsed(const Members& members, const std::set<InstanceId>& were_ready) {
  return readyStandbys(members).empty() &&
         std::ranges::any_of(members, [&](const ReplicaSetMember& one) {
           return were_ready.contains(one.where.instance) && one.turn() == StopTurn::kBroken &&
                  one.status && one.status->hasLapsed();
         });
}

bool changesSettings(const Wave& wave) {
  const Plan plan = planOf(wave.steps);
  return !itemsOf<StartStep>(plan).empty() ||
         std::ranges::any_of(itemsOf<ReloadStep>(plan),
                             [](const auto& one) { return !one.difference.isUpdate(); });
}

void joinWaves(std::vector<Wave>& waves, size_t next, const Members& members) {
  for (size_t i = next; i < waves.size(); ++i) chooseNextWave(waves, i, members);
  const auto first = waves.begin() + static_cast<std::ptrdiff_t>(next);
  if (std::count_if(first, waves.end(), renewsInPlace) < 2) return;
  const auto last = std::stable_partition(first, waves.end(), renewsInPlace);
  Wave joint{"no standby is ready, so the members change together", {}};
  std::vector<Step> waiting;
  for (auto wave = first; wave != last; ++wave) {
    bool has_started = false;
    for (const Step& step : wave->steps) {
      has_started |= isStepOf<StartStep, ResumeStep>(step);
      if (!has_started)
        joint.steps.push_back(step);
      else if (!mergeInto<StartStep>(waiting, step) && !mergeInto<ResumeStep>(waiting, step) &&
               !mergeInto<PublishStep>(waiting, step) && !mergeInto<ObserveStep>(waiting, step))
        waiting.push_back(step);
    }
  }
  joint.steps.append_range(waiting);
  *first = std::move(joint);
  waves.erase(first + 1, last);
}

Plan undoByMember(const Plan& undo) {
  Plan plan;
  std::map<InstanceId, size_t> wave_of;
  for (size_t i = 0; i + 1 < undo.waves.size(); ++i)
    for (const Step& step : undo.waves[i].steps) {
      const auto ids = std::visit([](const auto& one) { return instancesOf(one.items); }, step);
      for (const InstanceId& id : std::set(ids.begin(), ids.end())) {
        if (wave_of.emplace(id, plan.waves.size()).second)
          plan.waves.push_back({undo.waves[i].title, {}});
        plan.waves[wave_of.at(id)].steps.push_back(onlyOf(step, {id}));
      }
    }
  return plan;
}

}  // namespace cctl::ops

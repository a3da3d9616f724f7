#include "ops/plan/progress.h"

#include <algorithm>

#include "ops/core/host_errors.h"
#include "ops/core/snapshot.h"

namespace cctl::ops {
namespace {

std::set<InstanceId> withdrawnBefore(const Progress& progress, size_t index) {
  std::set<InstanceId> ids;
  for (size_t i = 0; i < index; ++i)
    if (const auto* withdraw = std::get_if<WithdrawStep>(&progress.done[i]))
      ids.insert(withdraw->items.begin(), withdraw->items.end());
  return ids;
}

// `step` is, or is part of, progress.done[index].
Wave undoWave(Progress& progress, const Step& step, size_t index) {
  Wave wave{"undo " + std::string(stepName(step)), {}};
  if (const auto* start = std::get_if<StartStep>(&step))
    wave.steps = {DiscardStep{start->items, progress.first_there}};
  else if (const auto* publish = std::get_if<PublishStep>(&step))
    wave.steps = {RestoreStep{publish->items, withdrawnBefore(progress, index), true}};
  else if (const auto* withdraw = std::get_if<WithdrawStep>(&step))
    wave.steps = {RestoreStep{withdraw->items, withdrawnBefore(progress, index)}};
  else if (const auto* stop = std::get_if<StopStep>(&step); stop != nullptr && !stop->were_down)
    wave.steps = {ResumeStep{stop->items}};
  else if (const auto* reload = std::get_if<ReloadStep>(&step))
    wave.steps = {RevertStep{reload->items}};
  else if (const auto* restore = std::get_if<RestoreDataStep>(&step))
    wave.steps = {RevertDataStep{restore->items, progress.first_there}};
  else if (const auto* restart = std::get_if<RestartStep>(&step))
    for (const OldGeneration& one : restart->items) progress.results.started.erase(one.id);
  return wave;
}

}  // namespace

InstanceFailure failureOf(const InstanceId& id, const HostName& host, const Error& error) {
  return {id, host, withoutHost(host, error.message), "", {}, error.code == Code::kUnreachable,
          {}, error};
}

InstanceFailure failureOf(const Placed& where, const protocol::StartReply& reply) {
  using enum InstanceFailure::Kind;
  return {.id = where.instance,
          .host = where.host,
          .problem = reply.problem,
          .health_answer = reply.health_answer,
          .exit = reply.exit,
          .ports_taken = reply.port_taken,
          .kind = reply.exit && reply.exit->stopped_for.empty() ? kExitedAtStart : kNotReady};
}

std::set<InstanceId> Progress::failed() const {
  std::set<InstanceId> ids;
  for (const InstanceFailure& one : results.failures) ids.insert(one.id);
  return ids;
}

std::set<HostName> Progress::lostHosts() const {
  std::set<HostName> hosts;
  for (const auto* list : {&results.failures, &results.late_failures})
    for (const InstanceFailure& one : *list)
      if (one.unreachable) hosts.insert(one.host);
  return hosts;
}

void beginWave(Progress& progress, const Wave& wave) {
  progress.wave_start = progress.done.size();
  progress.replaced[progress.wave_start] = itemsOf<DrainStep>(planOf(wave.steps));
  for (const InstanceId& id : itemsOf<PublishStep>(planOf(wave.steps)))
    progress.keeps[id] = wave.keeps;
}

void advance(Progress& progress, StepResult step) {
  Results& all = progress.results;
  Results& more = step.results;
  for (auto& [id, running] : more.started) all.started[id] = std::move(running);
  for (const InstanceId& id : step.ended) all.started.erase(id);
  all.previous_configs.merge(more.previous_configs);
  all.down.merge(more.down);
  all.stopped.merge(more.stopped);
  all.pinned.merge(more.pinned);
  all.signalled.append_range(more.signalled);
  all.failures.append_range(more.failures);
  all.late_failures.append_range(more.late_failures);
  all.removed.append_range(more.removed);
  all.relocated.append_range(more.relocated);
  all.handed_over.append_range(more.handed_over);
  all.ended_runs.append_range(more.ended_runs);
  all.undo_errors.append_range(more.undo_errors);
  all.is_marked |= more.is_marked;
  all.views_unreachable |= more.views_unreachable;
  all.has_swapped |= more.has_swapped;
  if (!step.adopted.empty()) putEndpoints(step.adopted, progress.published);
  if (!step.published.empty()) progress.done.emplace_back(PublishStep{step.published});
  if (step.committed.empty()) return;
  const std::set<InstanceId> committed(step.committed.begin(), step.committed.end());
  for (Step& done : progress.done) done = without(done, committed);
  for (auto& [wave, old] : progress.replaced)
    std::erase_if(old, [&](const OldGeneration& one) { return committed.contains(one.id); });
}

Plan planUndo(Progress& progress, size_t from) {
  Plan plan;
  for (; progress.done.size() > from; progress.done.pop_back())
    plan.waves.push_back(undoWave(progress, progress.done.back(), progress.done.size() - 1));
  Wave last;
  if (from == 0)
    last.steps = {ForgetStep{currentGenerations(std::exchange(progress.discarded_alone, {}))}};
  // A host that booted meanwhile has started only the new generation.
  ResumeStep resume{{}, false};
  for (auto wave = progress.replaced.lower_bound(from); wave != progress.replaced.end();
       wave = progress.replaced.erase(wave))
    std::ranges::copy_if(wave->second, std::back_inserter(resume.items),
                         [](const OldGeneration& one) { return one.ready; });
  last.steps.emplace_back(std::move(resume));
  plan.waves.push_back(std::move(last));
  return plan;
}

Plan planUndoAlone(Progress& progress, const std::set<InstanceId>& ids) {
  Plan plan;
  for (size_t i = progress.done.size(); i > 0; --i) {
    const Step part = onlyOf(progress.done[i - 1], ids);
    if (isEmpty(part)) continue;
    progress.done[i - 1] = without(progress.done[i - 1], ids);
    Wave& wave = plan.waves.emplace_back(Wave{"", undoWave(progress, part, i - 1).steps});
    // The failed instance stays on its host, for its operator to inspect.
    auto* discard = wave.steps.empty() ? nullptr : std::get_if<DiscardStep>(&wave.steps.front());
    if (discard == nullptr) continue;
    for (const Placed& one : discard->items)
      if (discard->removed.contains(one.instance) &&
          progress.results.started.contains(one.instance))
        progress.discarded_alone.push_back(one);
    discard->removed.clear();
  }
  return plan;
}

bool PlanOutcome::failedAt(const Placed& place) const {
  return std::ranges::any_of(failures, [&](const InstanceFailure& one) {
    return one.id == place.instance && one.host == place.host;
  });
}

}  // namespace cctl::ops

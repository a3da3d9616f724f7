#include "ops/plan/dependent_plan.h"

#include <algorithm>

#include "ops/advice/remedies.h"
#include "ops/serving/availability.h"
#include "ops/serving/serving.h"
#include "protocol/generation_spec.h"
#include "protocol/needs.h"

namespace cctl::ops {
namespace {

// A lapse counts too, because the outdated endpoints may be its cause.
size_t countWithClients(const Snapshot& snapshot, const std::vector<InstanceId>& except = {}) {
  return countServing(snapshot, except, Serving::kLapsed);
}

}  // namespace

void addForeseen(const std::vector<DependantChange>& more, std::vector<DependantChange>& all) {
  for (const DependantChange& change : more) {
    auto same = std::ranges::find_if(all, [&](const DependantChange& known) {
      return known.service == change.service && known.action == change.action;
    });
    if (same == all.end())
      same = all.insert(same, {change.service, change.action, change.batch, {}});
    for (const auto& [id, count] : change.instances) same->instances[id] += count;
    same->most_restarts += change.most_restarts;
  }
}

OnChange actionFor(const Manifest& manifest, const ServiceName& dependency) {
  if (manifest.isJob()) return OnChange::kNone;  // it reads its config anew in each run
  for (const auto* actions : {&manifest.on_change, &manifest.default_on_change})
    if (const auto found = actions->find(dependency); found != actions->end()) return found->second;
  return OnChange::kNone;
}

bool restartsByDefault(const Manifest& manifest, const ServiceName& dependency) {
  return manifest.default_on_change.contains(dependency) &&
         actionFor(manifest, dependency) == OnChange::kRestart;
}

bool mustNotifyProcess(const Manifest& manifest, const protocol::GenerationSpec& running,
                       const std::vector<std::string>& needs) {
  bool has_default = false;
  for (const ServiceName& needed : manifest.depends_on) {
    if (actionFor(manifest, needed) == OnChange::kNone) continue;
    const bool is_default = restartsByDefault(manifest, needed);
    has_default |= is_default;
    if (is_default ? protocol::gainsEndpoint(running.needs_at_start.value_or(running.needs), needs,
                                             needed.str())
                   : protocol::endpointsIn(running.needs, needed.str()) !=
                         protocol::endpointsIn(needs, needed.str()))
      return true;
  }
  return !has_default;
}

OnChange strongestAction(const Manifest& manifest) {
  OnChange action = OnChange::kNone;
  for (const ServiceName& needed : manifest.depends_on)
    action = std::max(action, actionFor(manifest, needed));
  return action;
}

bool waitsForNext(Code code) {
  return code == Code::kUnreachable || code == Code::kTimeout || code == Code::kUnknownOutcome ||
         code == Code::kLocked || code == Code::kNoQuorum || code == Code::kCancelled;
}

Placement followersOf(const Snapshot& snapshot, const std::set<int>& returning) {
  Placement followers = placementOf(snapshot.service, snapshot.desired);
  std::erase_if(followers, [&](const Placed& one) {
    const int index = one.instance.index;
    return returning.empty() ? isDrained(snapshot.published, index) : !returning.contains(index);
  });
  return followers;
}

bool staysStopped(const Snapshot& snapshot, const Placed& placed) {
  const protocol::InstanceStatus* status = snapshot.current(placed.host, placed.instance.index);
  if (status != nullptr && status->waits) return true;
  return isStopped(snapshot.desired, placed.instance.index) &&
         (status == nullptr || !isStartedByHand(*status));
}

size_t batchSize(const Snapshot& snapshot, const Manifest& manifest, const BatchRule& rule,
                 OnChange action) {
  const size_t placed = snapshot.desired.placement.size();
  const size_t wanted = rule.sizeFor(manifest, placed, UpgradeOrder::kStopFirst);
  if (action == OnChange::kNone) return wanted;
  const size_t all = action == OnChange::kRestart ? countWithClients(snapshot) : placed;
  const size_t least = action == OnChange::kRestart ? leastServing(manifest, true) : 1;
  return std::min(wanted, std::max(all, least + 1) - least);
}

std::vector<StaleInstance> takeBatch(std::vector<StaleInstance>& pending, const Desired& desired,
                                     size_t size) {
  auto end = std::stable_partition(pending.begin(), pending.end(), [&](const StaleInstance& one) {
    return !one.ready || desired.refused_by.contains(one.id.index);
  });
  if (end == pending.begin()) end = pending.end();
  end = pending.begin() + std::min(end - pending.begin(), static_cast<std::ptrdiff_t>(size));
  std::vector<StaleInstance> batch(pending.begin(), end);
  pending.erase(pending.begin(), end);
  return batch;
}

Result<void> checkOthersServe(const Snapshot& snapshot, const Manifest& manifest, OnChange action,
                              const std::vector<StaleInstance>& batch, std::set<InstanceId> down,
                              const std::set<InstanceId>& down_before) {
  const std::vector<InstanceId> ids = instancesOf(batch);
  if (action == OnChange::kRestart) {
    down.clear();
    for (const Placed& one : followersOf(snapshot))
      if (snapshot.hosts.contains(one.host) && !staysStopped(snapshot, one))
        down.insert(one.instance);
    for (const InstanceId& id : ids) down.erase(id);
  }
  for (const InstanceId& id : down_before) down.erase(id);
  if (std::ranges::any_of(batch, &StaleInstance::is_lost)) return {};
  Dip dip{{}, findServing(snapshot, Serving::kLapsed), "for `on_change`, restarting"};
  for (const StaleInstance& one : batch) {
    dip.left.erase(one.id);
    if (one.ready && !isDrained(snapshot.published, one.id.index)) dip.stopped.push_back(one.id);
  }
  const size_t keeps = action == OnChange::kRestart ? leastServing(manifest, !down.empty())
                                                    : std::min<size_t>(down.size(), 1);
  const std::optional<Shortfall> shortfall = findShortfall(snapshot, manifest, dip, keeps);
  if (!shortfall) return {};
  std::erase_if(down, [&](const InstanceId& id) { return dip.left.contains(id); });
  if (down.empty())
    return fail(Code::kFailed, "{}; {}", shortfall->text, adviceOnShortfall(snapshot.service));
  return fail(
      Code::kFailed, "{} does not start, and {} is {}, so it is left as it is; {}", foldNames(down),
      foldNames(ids), dip.left.empty() ? "the last that serves" : "needed for upgrade.min_serving",
      remediesText({commandStep("Try again once that is fixed", "restart " + foldNames(down)),
                    commandStep("Go on without it", "stop " + foldNames(down))}));
}

Plan planReconfigure(const Snapshot& snapshot, const Upgrade& upgrade,
                     const ReconfigureStep& step) {
  if (step.action != OnChange::kRestart) return planOf({step});
  const std::vector<InstanceId> ids = instancesOf(step.items);
  DrainStep drain{{}, upgrade.drain};
  if (countWithClients(snapshot, ids) > 0)
    for (const InstanceId& id : ids)
      if (const Endpoint* published = snapshot.endpointOf(id.index))
        drain.items.push_back({id, published->host});
  return planOf({WithdrawStep{instancesOf(drain.items)}, drain, step, PublishStep{ids, true}});
}

EndpointStages stagesOfRestart(const Snapshot& snapshot, const DependantChange& change) {
  EndpointStages stages;
  for (std::map<InstanceId, size_t> due = change.instances; !due.empty();) {
    for (auto next = due.begin(); next != due.end();) {
      std::vector<InstanceId> batch;
      const size_t size = change.begins_with_one && next == due.begin() ? 1 : change.batch;
      for (; next != due.end() && batch.size() < size; ++next) {
        batch.push_back(next->first);
        --next->second;
      }
      std::vector<Endpoint> rest = snapshot.published;
      const auto leaves = [&](const Endpoint& one) {
        return std::ranges::count(batch, one.instance) > 0;
      };
      if (std::erase_if(rest, leaves) > 0 && countWithClients(snapshot, batch) > 0)
        stages.insert(stages.end(), {std::move(rest), snapshot.published});
    }
    std::erase_if(due, [](const auto& one) { return one.second == 0; });
  }
  return stages;
}

}  // namespace cctl::ops

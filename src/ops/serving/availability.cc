#include "ops/serving/availability.h"

#include <algorithm>

#include "base/text.h"
#include "model/core/node_set.h"
#include "model/plan/first_batch.h"
#include "ops/advice/remedies.h"
#include "ops/serving/downtime.h"
#include "ops/serving/serving.h"

namespace cctl::ops {
namespace {

std::vector<InstanceId> publishedBy(const Wave& wave) {
  const Plan part = planOf(wave.steps);
  std::vector<InstanceId> ids = itemsOf<PublishStep>(part);
  if (!itemsOf<StartStep>(part).empty())
    ids.append_range(instancesOf(itemsOf<CommitMoveStep>(part)));
  return ids;
}

// Takes the wave's instances out of `serving`, and returns those that were in it.
std::vector<InstanceId> takeDown(const Wave& wave, std::set<InstanceId>& serving) {
  std::vector<InstanceId> stopped = takenDownBy(wave);
  std::erase_if(stopped, [&](const InstanceId& id) { return serving.erase(id) == 0; });
  return stopped;
}

Placement missingPeers(const Snapshot& snapshot, const Dip& dip) {
  Placement missing = placementOf(snapshot.service, snapshot.desired);
  const std::set<InstanceId> stopped(dip.stopped.begin(), dip.stopped.end());
  std::erase_if(missing, [&](const Placed& one) {
    return dip.left.contains(one.instance) || stopped.contains(one.instance);
  });
  return missing;
}

void noteTroubles(const InstanceId& id, const protocol::InstanceStatus& status, WallTime now,
                  ServiceState& state) {
  if (status.failing_check || status.hasLapsed()) state.lapsed.insert(id);
  const bool has_crashed =
      status.restarts > 0 && status.crashes && !(status.last_exit && status.last_exit->isRoutine());
  if (has_crashed && now - status.since < protocol::CrashSeries::kStableAfter)
    state.crashed.insert(id);
  if (isFailing(status) || (has_crashed && now - status.since < kFirstBatchWatch))
    state.crashing.insert(id);
}

// Whether the instance has crashed or cannot start. In a crash loop, that also holds while it is
// ready for a moment.
bool hasCrashed(const protocol::InstanceStatus* status, bool is_crashing) {
  using protocol::InstanceState;
  if (status == nullptr) return true;
  if (status->job || status->state == InstanceState::kUnhealthy) return false;
  if (status->state == InstanceState::kReady) return is_crashing && status->crashes;
  return isFailing(*status) || status->waits || (status->wanted && status->restarts > 0);
}

void noteOutage(const Snapshot& snapshot, ServiceState& state) {
  if (snapshot.desired.spec_digest.empty()) return;  // a first deploy
  size_t wanted = 0;
  size_t crashed = 0;
  size_t running = 0;
  for (const Placed& one : placementOf(snapshot.service, snapshot.desired)) {
    const Standing standing = standingOf(snapshot, one);
    if (!standing.isWanted()) continue;
    ++wanted;
    if (standing.isDown()) state.down.insert(one.instance);
    if (!snapshot.hosts.contains(one.host))
      running += state.serving.count(one.instance);
    else if (hasCrashed(standing.status, state.crashing.contains(one.instance)))
      ++crashed;
    else
      ++running;
  }
  state.is_outage = wanted > 0 && state.serving.empty();
  state.has_crashed = crashed > 0 && running == 0;
}

}  // namespace

ServiceState stateOf(const Snapshot& snapshot, const std::set<HostName>& silent) {
  ServiceState state;
  for (const Replica& one : replicasOf(snapshot))
    if (one.serves() || (one.serving == Serving::kUnknown && !silent.contains(one.endpoint->host)))
      state.serving.insert(one.id());
  for (const auto& [host, report] : snapshot.hosts)
    for (const protocol::InstanceStatus& status : report.instances)
      if (status.current) noteTroubles({snapshot.service, status.index}, status, report.now, state);
  noteOutage(snapshot, state);
  return state;
}

// A removal from a host does not count, because that instance has moved, or was withdrawn before.
std::vector<InstanceId> takenDownBy(const Wave& wave) {
  if (wave.repairs()) return {};
  std::set<InstanceId> ids;
  for (const Step& step : wave.steps) {
    if (std::holds_alternative<StartStep>(step)) break;
    if (const auto* withdraw = std::get_if<WithdrawStep>(&step))
      ids.insert(withdraw->items.begin(), withdraw->items.end());
    if (std::holds_alternative<ForgetStep>(step)) continue;
    for (const OldGeneration& one : endedBy(step)) ids.insert(one.id);
  }
  return {ids.begin(), ids.end()};
}

Dip dipOf(const std::vector<InstanceId>& leaving, std::set<InstanceId> serving,
          std::string_view verb) {
  Dip dip{leaving, std::move(serving), verb};
  std::erase_if(dip.stopped, [&](const InstanceId& id) { return dip.left.erase(id) == 0; });
  return dip;
}

std::optional<Dip> findDeepestDip(const Plan& plan, const std::set<InstanceId>& serving) {
  std::optional<Dip> deepest;
  std::set<InstanceId> left = serving;
  for (const Wave& wave : plan.waves) {
    std::vector<InstanceId> stopped = takeDown(wave, left);
    if (!stopped.empty() && (!deepest || left.size() < deepest->left.size()))
      deepest = {std::move(stopped), left};
    for (const InstanceId& id : publishedBy(wave)) left.insert(id);
  }
  return deepest;
}

size_t leastServing(const Manifest& manifest, bool needs_one) {
  if (manifest.isJob()) return 0;  // its shards have no clients
  return static_cast<size_t>(std::max(manifest.upgrade.min_serving, needs_one ? 1 : 0));
}

Plan planInSafeOrder(const Manifest& manifest, const ServiceState& before, bool may_reorder,
                     const std::function<Plan(const Batching&)>& plan_with) {
  Plan plan = plan_with({});
  const auto least = static_cast<size_t>(manifest.upgrade.min_serving);
  const std::optional<Dip> dip = findDeepestDip(plan, before.serving);
  if (!dip || dip->left.size() >= std::max<size_t>(least, 1)) return plan;
  std::set<InstanceId> available = before.serving;
  for (const Wave& wave : plan.waves)
    for (const InstanceId& id : publishedBy(wave)) available.insert(id);
  const size_t spare = std::max(available.size(), least + 1) - least;
  return plan_with({.broken_first = may_reorder, .most_down = least > 0 ? spare : SIZE_MAX});
}

// An instance that had lapsed is not expected to serve afterwards, because it may be a standby,
// which will lapse again.
void guardWaves(const Manifest& manifest, const std::set<InstanceId>& serving, Plan& plan) {
  const ServiceState before = plan.before.value_or(ServiceState());
  std::set<InstanceId> expected = serving;
  for (Wave& wave : plan.waves) {
    takeDown(wave, expected);
    const bool expects_peer = !expected.empty() && !plan.guards_members;
    wave.keeps = leastServing(manifest, expects_peer);
    for (const InstanceId& id : publishedBy(wave))
      if (!before.lapsed.contains(id)) expected.insert(id);
  }
}

std::string missingPeersText(const Snapshot& snapshot, const Dip& dip) {
  constexpr size_t kMostNamed = 3;
  const Placement missing = missingPeers(snapshot, dip);
  std::vector<std::string> reasons;
  for (const Placed& one : missing)
    if (reasons.size() < kMostNamed) reasons.push_back(whyNotServing(snapshot, one));
  if (missing.size() > kMostNamed)
    reasons.push_back(fmt::format("{} more do not serve", missing.size() - kMostNamed));
  return missing.empty() ? "" : fmt::format(", because {}", fmt::join(reasons, ", and "));
}

std::optional<Shortfall> findShortfall(const Snapshot& snapshot, const Manifest& manifest,
                                       const Dip& dip, size_t keeps,
                                       const std::set<InstanceId>& failed) {
  if (dip.stopped.empty() || dip.left.size() >= keeps) return std::nullopt;
  const auto may_return = [&](const Placed& one) {
    const protocol::InstanceStatus* status = snapshot.current(one.host, one.instance.index);
    return status != nullptr && status->wanted && !failed.contains(one.instance) &&
           status->state != protocol::InstanceState::kFailed &&
           !isDrained(snapshot.published, one.instance.index);
  };
  const auto returning =
      static_cast<size_t>(std::ranges::count_if(missingPeers(snapshot, dip), may_return));
  const int least = manifest.upgrade.min_serving;
  return Shortfall{
      fmt::format("{} {} would leave {} serving{}{}", dip.verb, foldNames(dip.stopped),
                  dip.left.empty() ? "no instance" : counted(dip.left.size(), "instance"),
                  least > 0 ? fmt::format(" (upgrade.min_serving is {})", least) : "",
                  missingPeersText(snapshot, dip)),
      dip.left.size() + returning >= keeps};
}

Result<void> checkMaySpare(const Snapshot& snapshot, const Manifest& manifest, const Dip& dip,
                           bool is_lasting, bool allows_degraded) {
  const auto shortfall = findShortfall(snapshot, manifest, dip, leastServing(manifest, is_lasting));
  if (!shortfall || allows_degraded) return {};
  return fail(Code::kRefused, "{}: nothing was changed: {}; {}", snapshot.service, shortfall->text,
              adviceOnShortfall(snapshot.service));
}

}  // namespace cctl::ops

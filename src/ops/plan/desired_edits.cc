#include "ops/plan/desired_edits.h"

#include <algorithm>

namespace cctl::ops {
namespace {

bool failedAt(const PlanOutcome& outcome, const Placed& place) {
  return std::any_of(outcome.failures.begin(), outcome.failures.end(), [&](const auto& one) {
    return one.id == place.instance && one.host == place.host;
  });
}

// Of an interrupted rollout, the earlier waves stay; of a move, nothing does.
bool isUndone(const RolloutIntent& intent, const PlanOutcome& outcome) {
  const Code code = outcome.error->code;
  return code == Code::kRolledBack ||
         (code == Code::kCancelled &&
          (intent.is_move || (outcome.ended_as_before && intent.before.rolling_to.empty())));
}

void closeMarks(const RolloutIntent& intent, bool has_failed, Desired& desired) {
  const bool as_before = intent.leavesRolloutOpen() || (has_failed && intent.was_mixed);
  desired.rolling_to = as_before ? intent.before.rolling_to : "";
  desired.rolling_by = as_before ? intent.before.rolling_by : "";
  desired.rolling_back_to = as_before ? intent.before.rolling_back_to : "";
}

// A new place may have been written although the write reported an error.
void restorePlaces(const RolloutIntent& intent, const PlanOutcome& outcome, Desired& desired) {
  const std::map<int, std::string>& before = intent.before.placement;
  for (const Placed& one : outcome.results.relocated)
    if (before.contains(one.instance.index))
      desired.placement[one.instance.index] = before.at(one.instance.index);
  for (const Placed& one : intent.placement)
    if (!before.contains(one.instance.index)) desired.placement.erase(one.instance.index);
}

void commitPlaces(const RolloutIntent& intent, const PlanOutcome& outcome, Desired& desired) {
  std::set<int> placed;
  for (const Placed& one : intent.placement) {
    const int index = one.instance.index;
    placed.insert(index);
    // A handover records itself.
    const bool has_arrived = !intent.skipped.contains(one.host) && !failedAt(outcome, one) &&
                             !intent.handovers.contains(one.instance);
    if (has_arrived || !desired.placement.contains(index))
      desired.placement[index] = one.host.str();
  }
  for (const int index : intent.released) desired.held.erase(index);
  if (intent.is_move) return;
  std::erase_if(desired.placement, [&](const auto& one) { return !placed.contains(one.first); });
  std::erase_if(desired.held, [&](const auto& one) { return !placed.contains(one.first); });
}

// An instance that failed where it belongs has had its try, so its host is not recorded.
void commitSkips(const RolloutIntent& intent, const PlanOutcome& outcome, Desired& desired) {
  if (!intent.is_move && intent.skipped.empty() && outcome.lost.empty())
    for (const HostName& host : intent.observed) desired.left_on.erase(host.str());
  for (const auto* hosts : {&intent.skipped, &outcome.lost})
    for (const HostName& host : *hosts) desired.left_on.insert(host.str());
  for (const InstanceFailure& one : outcome.failures)
    if (const auto placed = desired.placement.find(one.id.index);
        placed == desired.placement.end() || placed->second != one.host.str())
      desired.left_on.insert(one.host.str());
}

// A move proves a spec only if all of the service was stopped before.
bool provesSpec(const RolloutIntent& intent, const PlanOutcome& outcome, int ready) {
  return !outcome.error && (ready > 0 || intent.placement.empty()) &&
         (!intent.is_move || intent.was_silent) &&
         std::all_of(outcome.failures.begin(), outcome.failures.end(),
                     [](const auto& one) { return one.unreachable; });
}

void moveTo(int index, const std::string& host, Desired& desired) {
  std::string& placed = desired.placement[index];
  if (!placed.empty() && placed != host) desired.left_on.insert(placed);
  placed = host;
}

}  // namespace

DesiredEdit beginRollout(RolloutIntent intent) {
  return {[intent = std::move(intent)](Desired& desired) {
    if (!intent.leavesRolloutOpen()) {
      desired.rolling_to = intent.version;
      desired.rolling_by = intent.by;
      desired.rolling_back_to = intent.is_rollback ? intent.spec_digest : "";
    }
    for (const Placed& one : intent.placement) {
      if (intent.is_move) desired.moving[one.instance.index] = one.host.str();
      desired.placement.try_emplace(one.instance.index, one.host.str());
    }
  }};
}

DesiredEdit commitRollout(RolloutIntent intent, PlanOutcome outcome, int ready, WallTime now) {
  return {[intent = std::move(intent), outcome = std::move(outcome), ready, now](Desired& desired) {
    const bool has_ended = !outcome.error || isUndone(intent, outcome);
    if (has_ended) closeMarks(intent, outcome.error.has_value(), desired);
    if (outcome.went_through) {
      commitPlaces(intent, outcome, desired);
      commitSkips(intent, outcome, desired);
      if (!intent.is_move) desired.version = intent.version;
      if (!intent.is_move) desired.spec_digest = intent.spec_digest;
      if (provesSpec(intent, outcome, ready))
        recordGood(desired, {desired.version, desired.spec_digest, now});
    } else if (has_ended) {
      restorePlaces(intent, outcome, desired);
    }
    endMoves(desired, [&](const HostName& host) {
      return intent.observed.contains(host) && !outcome.lost.contains(host);
    });
    if (desired.version.empty() && desired.rolling_to.empty()) desired.placement.clear();
  }};
}

DesiredEdit recordPlaces(Placement places) {
  return {[places = std::move(places)](Desired& desired) {
    for (const Placed& one : places) desired.placement[one.instance.index] = one.host.str();
  }};
}

DesiredEdit recordMoves(const Inventory& inventory, std::vector<Move> moves) {
  return {[&inventory, moves = std::move(moves)](Desired& desired) {
    for (const Move& move : moves) {
      desired.placement[move.id.index] = move.to.str();
      if (inventory.findHost(move.from) != nullptr) desired.left_on.insert(move.from.str());
    }
  }};
}

DesiredEdit recordRequest(MarkStep mark, Held held) {
  return {[mark = std::move(mark), held = std::move(held)](Desired& desired) {
    for (const HostName& host : mark.unreached) desired.left_on.insert(host.str());
    // Without a spec, what is left of the service is to be removed, and never started.
    if (mark.as == MarkStep::As::kRetired) return desired.spec_digest.clear();
    for (const InstanceId& id : mark.items) {
      desired.held.erase(id.index);
      if (mark.as == MarkStep::As::kStopped) desired.held[id.index] = held;
    }
  }};
}

DesiredEdit recordSkips(std::set<HostName> hosts) {
  return recordRequest({{}, MarkStep::As::kStopped, std::move(hosts)}, {});
}

DesiredEdit forgetSkips(std::set<HostName> hosts, uint64_t revision) {
  return {[hosts = std::move(hosts), revision](Desired& desired) {
    if (revision != 0 && desired.revision != revision) return;
    for (const HostName& host : hosts) desired.left_on.erase(host.str());
  }};
}

DesiredEdit recordDifferences(std::vector<StateDifference> differences,
                              std::set<HostName> answered) {
  return {[differences = std::move(differences), answered = std::move(answered)](Desired& desired) {
    for (const StateDifference& one : differences) {
      if (one.kind == Wrong::kUnrecordedStop) desired.held[one.id.index] = one.held;
      if (one.kind == Wrong::kUnrecordedStart) desired.held.erase(one.id.index);
      if (one.kind == Wrong::kUnrecordedMove) moveTo(one.id.index, one.host.str(), desired);
      if (one.kind != Wrong::kInterrupted) continue;
      desired.rolling_to.clear();
      desired.rolling_by.clear();
      endMoves(desired, [&](const HostName& host) { return answered.contains(host); });
      if (desired.version.empty()) desired.placement.clear();
    }
  }};
}

DesiredEdit recordArrivals(std::vector<Endpoint> published, std::set<HostName> reachable) {
  return {[published = std::move(published), reachable = std::move(reachable)](Desired& desired) {
    for (const Endpoint& one : published)
      if (const auto to = desired.moving.find(one.instance.index);
          to != desired.moving.end() && to->second == one.host.str())
        moveTo(to->first, to->second, desired);
    endMoves(desired, [&](const HostName& host) { return reachable.contains(host); });
  }};
}

DesiredEdit keepOnly(std::set<HostName> uncleared) {
  return {[uncleared = std::move(uncleared)](Desired& desired) {
    const auto is_cleared = [&](const std::string& host) {
      return !uncleared.contains(HostName(host));
    };
    desired.spec_digest.clear();
    std::erase_if(desired.placement, [&](const auto& one) { return is_cleared(one.second); });
    std::erase_if(desired.left_on, is_cleared);
  }};
}

DesiredEdit forgetEverything() {
  return {[](Desired& desired) { desired = {}; }};
}

DesiredEdit forgetGoodExcept(std::set<std::string> versions) {
  return {[versions = std::move(versions)](Desired& desired) {
    std::erase_if(desired.good,
                  [&](const GoodSpec& good) { return !versions.contains(good.version); });
  }};
}

DesiredEdit refuseEndpointsEdit(std::set<int> indices, bool others_wait, std::string digest) {
  return {
      [indices = std::move(indices), others_wait, digest = std::move(digest)](Desired& desired) {
        for (const int index : indices) desired.refused_by.erase(index);
        if (others_wait) desired.refused_by.insert(indices.begin(), indices.end());
        if (others_wait) desired.refused_endpoints = digest;
        if (desired.refused_by.empty()) desired.refused_endpoints.clear();
      }};
}

DesiredEdit setRefusals(std::set<int> indices, std::string digest) {
  return {[indices = std::move(indices), digest = std::move(digest)](Desired& desired) {
    desired.refused_endpoints = digest;
    desired.refused_by = indices;
  }};
}

}  // namespace cctl::ops

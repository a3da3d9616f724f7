#include "ops/plan/find_drift.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "ops/advice/remedies.h"
#include "ops/core/lost_instances.h"
#include "ops/plan/dependent_plan.h"
#include "ops/plan/recovery.h"
#include "ops/plan/targets.h"

namespace cctl::ops {
namespace {

using Differences = std::vector<Drift>;
using protocol::InstanceState;
using protocol::InstanceStatus;

// A snapshot, and what several rules derive from it.
struct Facts {
  Facts(const Snapshot& of, const Manifest* deployed)
      : snapshot(of), desired(of.desired), manifest(deployed) {
    for (const Endpoint& one : of.published) endpoints.emplace(one.instance.index, &one);
  }

  const Endpoint* endpointOf(int index) const {
    const auto found = endpoints.find(index);
    return found == endpoints.end() ? nullptr : found->second;
  }
  bool isInterrupted() const { return isOpen(desired) || snapshot.lock == LockStatus::kStale; }
  // The registry records that this host missed a change.
  bool wasSkipped(const HostName& host) const { return desired.left_on.contains(host.str()); }
  // Only `serve --install` starts new generations of the masters.
  bool mayRender() const { return manifest != nullptr && snapshot.service.str() != kMasterService; }

  const Snapshot& snapshot;
  const Desired& desired;
  const Manifest* manifest;
  std::map<int, const Endpoint*> endpoints;
};

Drift about(Wrong kind, const Placed& placed) { return {kind, placed.instance, placed.host}; }

std::string generationText(const InstanceStatus& status, const HostName& host) {
  return fmt::format("generation {} ({}) on {}", status.generation, status.version, host);
}

Remedies byCommand(std::string label, const std::string& command, const Facts& facts,
                   Aim aim = Aim::kRepair) {
  return {
      commandStep(std::move(label), fmt::format("{} {}", command, facts.snapshot.service), aim)};
}

bool missedRollout(const Facts& facts, const HostName& host, const InstanceStatus& status) {
  return areTargetsKnown(facts.desired) && isBehind(facts.desired, host, status) &&
         !facts.desired.targets.failed.contains(status.index);
}

// ---- an instance that the registry has as stopped ----

void checkStopped(const Facts& facts, const Placed& placed, const InstanceStatus* status,
                  Differences& found) {
  const Held& held = *stopOf(facts.desired, placed.instance.index);
  // After a boot, a host that has missed the stop starts a waiting instance by itself.
  const bool runs = status != nullptr &&
                    (isStartedByHand(*status) || (status->waits && facts.wasSkipped(placed.host)));
  if (runs && !status->remade && !facts.wasSkipped(placed.host)) {
    Drift& start = found.emplace_back(about(Wrong::kUnrecordedStart, placed));
    start.repaired = fmt::format("{} runs, and the registry had it as stopped", placed.instance);
    if (status->state == InstanceState::kReady && !status->job)
      start.endpoint = facts.snapshot.endpointFor(placed.host, *status);
    return;
  }
  const bool is_published = facts.endpointOf(placed.instance.index) != nullptr;
  if (!runs && !(is_published && facts.snapshot.hosts.contains(placed.host))) return;
  Drift& stop = found.emplace_back(about(Wrong::kRunsStopped, placed));
  stop.problem = fmt::format("runs although {} stopped it", held.by);
  stop.remedies = {commandStep("Stop it", "stop " + placed.instance.text())};
  stop.repaired = fmt::format(
      "{} stopped again, as {} had stopped it: {} had {}", placed.instance, held.by, placed.host,
      runs && status->remade ? "lost its state and started it" : "missed that");
  stop.held = held;
  stop.withdraws = is_published;
  stop.generation = runs ? status->generation : 0;
}

// ---- an instance that should run ----

bool existsElsewhere(const Facts& facts, const Placed& placed) {
  if (facts.snapshot.data_host) return false;  // a guest cannot run away from its data
  return std::ranges::any_of(facts.snapshot.hosts, [&](const auto& host) {
    const InstanceStatus* status = findGeneration(host.second.instances, placed.instance.index);
    return status != nullptr && status->wanted && (status->job || !facts.wasSkipped(host.first));
  });
}

void checkMissing(const Facts& facts, const Placed& placed, Differences& found) {
  if (!areTargetsKnown(facts.desired)) return;
  Drift& missing = found.emplace_back(about(Wrong::kMissing, placed));
  missing.is_repairable =
      facts.mayRender() && !facts.manifest->stateful && !existsElsewhere(facts, placed);
  missing.problem = fmt::format("is missing on {}", placed.host);
  missing.remedies = forMissingInstance(
      {.service = facts.snapshot.service, .desired = facts.desired, .manifest = facts.manifest},
      placed.instance.index);
  missing.repaired = fmt::format("{} started: it was missing on {}", placed.instance, placed.host);
}

void checkStarted(const Facts& facts, const Placed& placed, const InstanceStatus& status,
                  Differences& found) {
  // Report nothing for a guest whose owner has an open rollback. That rollback is the problem.
  if (const std::string& version = facts.snapshot.owner_returns_to;
      !version.empty() && status.version != version)
    return;
  const bool was_stopped_by_rollout =
      isOpen(facts.desired) && !status.wanted && facts.endpointOf(status.index) == nullptr;
  // During an open rollout, a waiting instance may have been moved elsewhere. A stateful instance
  // or a job has not, because its handover would have recorded that.
  const bool belongs_here = isOpen(facts.desired)
                                ? status.stateful || status.job || restsAtCanary(facts.desired)
                                : status.version == facts.desired.version;
  // A guest follows its data without a rollout, and a full disk can leave that start undone.
  const bool is_unstarted_guest =
      facts.snapshot.data_host && facts.manifest != nullptr &&
      facts.manifest->restart.policy == RestartPolicy::kAlways && !status.job && !status.wanted &&
      status.state == InstanceState::kStopped && facts.endpointOf(status.index) == nullptr;
  if (!was_stopped_by_rollout && !((status.waits || is_unstarted_guest) && belongs_here)) return;
  Drift& start = found.emplace_back(about(Wrong::kNotStarted, placed));
  start.generation = status.generation;
  start.is_from_interruption = was_stopped_by_rollout;
  start.repaired =
      was_stopped_by_rollout
          ? generationText(status, placed.host) +
                " runs again: an interrupted operation had stopped it"
          : fmt::format("{} started: it had waited for that on {}", placed.instance, placed.host);
}

void checkSpec(const Facts& facts, const Placed& placed, const InstanceStatus& status,
               Differences& found) {
  const Desired& desired = facts.desired;
  const bool is_behind = areTargetsKnown(desired) && isBehind(desired, placed.host, status);
  if (!is_behind && (isOpen(facts.desired) || status.version == desired.version)) return;
  Drift& outdated = found.emplace_back(about(Wrong::kOutdated, placed));
  outdated.is_retry =
      wasPassedByRecovery(desired, status.index) &&
      (!standingOf(facts.snapshot, placed).hasClients() || canSparePassed(facts.snapshot));
  outdated.is_repairable =
      (outdated.is_retry || missedRollout(facts, placed.host, status)) && facts.mayRender();
  outdated.remedies = forOutdatedInstance(factsOf(facts.snapshot), placed.instance.index);
  if (isOpen(desired)) {
    outdated.problem = "has missed the rollout before the waiting canary";
    outdated.remedies = forOpenChange(factsOf(facts.snapshot));
  } else if (status.version == desired.version) {
    outdated.problem = "has missed a change of its settings, variables or secrets";
  } else if (status.waits) {
    outdated.problem =
        fmt::format("waits since its host started, at {}, which was replaced by {} meanwhile",
                    status.version, desired.version);
  } else {
    outdated.problem =
        fmt::format("runs {}, and the registry has {}", status.version, desired.version);
    // Unless the registry knows that the instance is behind, either may be the outdated side.
    if (!is_behind)
      outdated.remedies.push_back(serviceStep("Keep " + status.version, "deploy",
                                              {factsOf(facts.snapshot).application(), {}},
                                              {{"version", status.version}}));
  }
  outdated.repaired = fmt::format("{} updated: {} had missed the rollout of {}", placed.instance,
                                  placed.host, desired.version);
}

void checkPublished(const Facts& facts, const Placed& placed, const InstanceStatus& status,
                    Differences& found) {
  const Snapshot& snapshot = facts.snapshot;
  if (status.state != InstanceState::kReady || !status.wanted || status.job) return;
  if (status.member && facts.desired.awaits_restore) return;
  const Endpoint* published = facts.endpointOf(status.index);
  const bool is_here = published != nullptr && published->host == placed.host;
  // An older build drops the probe when it rewrites the list.
  const bool has_probe =
      is_here && published->primary_probe == (status.member ? status.member->probe : "");
  if (has_probe && (isDrained(*published) ||
                    sightOf(*published, snapshot.hosts.at(placed.host).instances) == Sight::kReady))
    return;
  Drift unpublished = about(Wrong::kUnpublished, placed);
  unpublished.endpoint = snapshot.endpointFor(placed.host, status);
  unpublished.problem = fmt::format("is ready on {}, but clients are not sent there", placed.host);
  unpublished.remedies = byCommand("See what differs", "plan", facts, Aim::kInspect);
  if (is_here) {  // the published generation is gone
    unpublished.repaired = fmt::format("{} published as {}, which {} runs", placed.instance,
                                       status.version, placed.host);
  } else if (isOpen(facts.desired)) {
    if (published != nullptr) return;
    unpublished.is_from_interruption = true;
    unpublished.repaired = generationText(status, placed.host) +
                           " is published: an interrupted operation had left it unpublished";
  } else {
    // An instance that was replaced while its host was down does not move back when that host
    // returns.
    const bool serves_elsewhere = published != nullptr &&
                                  snapshot.isReady(published->host, status.index) &&
                                  !facts.wasSkipped(published->host);
    unpublished.is_repairable =
        !serves_elsewhere && belongsPublished(facts.desired, status) &&
        !(wasPassedByRecovery(facts.desired, status.index) && countServing(snapshot) > 0);
    unpublished.repaired =
        placed.instance.text() + " published again: it is ready, and was not in the registry";
  }
  found.push_back(std::move(unpublished));
}

void checkGivenUp(const Facts& facts, const Placed& placed, const InstanceStatus& status,
                  Differences& found) {
  if (!status.keepsFailing() || facts.manifest == nullptr || !facts.manifest->failover ||
      isOpen(facts.desired))
    return;
  const auto& placement = facts.desired.placement;
  const bool works_elsewhere = std::ranges::any_of(placement, [&](const auto& other) {
    const InstanceStatus* there = facts.snapshot.current(HostName(other.second), other.first);
    return there != nullptr && there->state == InstanceState::kReady &&
           there->spec_digest == status.spec_digest;
  });
  if (works_elsewhere) found.push_back(about(Wrong::kGivenUp, placed));
}

// Checks an instance whose recorded host does not answer. An interrupted move may have left its
// clients on the new host, and the old place on record.
void checkSilent(const Facts& facts, const Placed& placed, Differences& found) {
  const Endpoint* published = facts.endpointOf(placed.instance.index);
  if (isOpen(facts.desired) || published == nullptr ||
      !facts.snapshot.hosts.contains(published->host))
    return;
  Drift& one = found.emplace_back(about(Wrong::kUnpublished, placed));
  one.host = published->host;
  one.is_repairable = false;
  one.problem = fmt::format("is published on {}, but placed on {}, which does not answer",
                            published->host, placed.host);
  one.remedies = {serviceStep("Record its move", "migrate",
                              {placed.instance.service, placed.instance.index},
                              {{"to", published->host.str()}, {"skip_unreachable", "true"}})};
}

// Reports a guest that is placed apart from its owner's data. The repair records the new host.
// After that, the old instance is an orphan, and the new one is missing.
void checkApart(const Facts& facts, const Placed& placed, Differences& found) {
  const HostName& home = *facts.snapshot.data_host;
  const Endpoint* published = facts.endpointOf(placed.instance.index);
  Drift& apart = found.emplace_back(about(Wrong::kApart, placed));
  apart.withdraws = published != nullptr && published->host != home;
  apart.problem = fmt::format("is still placed on {}, and the data of {} has moved to {}",
                              placed.host, facts.desired.data_of, home);
  apart.remedies = {commandStep("Move it there", "sync")};
  apart.repaired =
      fmt::format("{} follows the data of {} to {}", placed.instance, facts.desired.data_of, home);
}

void checkPlaced(const Facts& facts, const Placed& placed, Differences& found) {
  if (facts.snapshot.data_host.value_or(placed.host) != placed.host)
    return checkApart(facts, placed, found);
  const InstanceStatus* status = facts.snapshot.current(placed.host, placed.instance.index);
  if (isStopped(facts.desired, placed.instance.index))
    return checkStopped(facts, placed, status, found);
  if (facts.desired.spec_digest.empty()) return;
  if (!facts.snapshot.hosts.contains(placed.host)) return checkSilent(facts, placed, found);
  if (status == nullptr) return checkMissing(facts, placed, found);
  if (const std::optional<Held> held = heldBy(*status)) {
    Drift& stop = found.emplace_back(about(Wrong::kUnrecordedStop, placed));
    stop.repaired = fmt::format("{} is stopped, by {}, and the registry had it as running",
                                placed.instance, held->by);
    stop.held = *held;
    stop.withdraws = true;
    return;
  }
  checkStarted(facts, placed, *status, found);
  checkSpec(facts, placed, *status, found);
  checkPublished(facts, placed, *status, found);
  checkGivenUp(facts, placed, *status, found);
}

void checkLost(const Facts& facts, Differences& found) {
  const Snapshot& snapshot = facts.snapshot;
  std::set<HostName> down;
  for (const auto& [host, loss] : snapshot.lost) down.insert(host);
  for (const auto& [placed, loss] : snapshot.witnessed.lost) down.insert(placed.host);
  if (down.empty() || facts.manifest == nullptr || !facts.manifest->failover ||
      facts.desired.spec_digest.empty())
    return;
  for (const Placed& placed : findLostInstances(snapshot.service, facts.desired, down))
    if (const Loss* loss = snapshot.lossOf(placed))
      found.emplace_back(about(Wrong::kLost, placed)).due_in =
          std::max(Millis(0), facts.manifest->failover->after - loss->silence);
}

// ---- what runs where it should not ----

// Whether an orphan may be removed. That needs a record of its removal, or an instance that serves
// in its place, because otherwise the registry may be the outdated side.
bool mayRemove(const Facts& facts, const Orphan& orphan) {
  const int index = orphan.id.index;
  const auto home = facts.desired.placement.find(index);
  if (home == facts.desired.placement.end() || isStopped(facts.desired, index) ||
      facts.snapshot.data_host.value_or(orphan.host) != orphan.host)
    return facts.wasSkipped(orphan.host);
  const InstanceStatus* there = facts.snapshot.current(HostName(home->second), index);
  // A stateful instance or a job that was given up must not run beside its successor, even if that
  // is down just now.
  const InstanceStatus* here = facts.snapshot.current(orphan.host, index);
  if (orphan.elsewhere && here != nullptr && (here->stateful || here->job) &&
      facts.wasSkipped(orphan.host) &&
      (there != nullptr || !facts.snapshot.hosts.contains(HostName(home->second))))
    return true;
  if (there == nullptr || there->state != InstanceState::kReady) return false;
  const Endpoint* published = facts.endpointOf(index);
  return there->job || (published != nullptr && published->host.str() == home->second);
}

Remedies remediesOfOrphan(const Facts& facts, const Orphan& orphan) {
  const Desired& desired = facts.desired;
  if (desired.placement.contains(orphan.id.index))
    return {commandStep("Remove it once the instance serves where it belongs", "sync")};
  if (!desired.placement.empty()) return byCommand("Remove it", "apply", facts);
  if (desired.isRetired() || facts.wasSkipped(orphan.host) || facts.isInterrupted())
    return byCommand("Remove it", "retire", facts);
  // The registry has lost the service.
  return {commandStep("Record it",
                      orphan.id.service.str() == kMasterService
                          ? "serve --install"
                          : fmt::format("deploy {} {}", orphan.id.service, orphan.version))};
}

void checkOrphans(const Facts& facts, Differences& found) {
  const Snapshot& snapshot = facts.snapshot;
  for (const Orphan& orphan :
       findOrphans(snapshot, facts.isInterrupted() ? Keep::kServing : Keep::kPublished)) {
    Drift& one = found.emplace_back(about(Wrong::kOrphan, {orphan.id, orphan.host}));
    const std::string which =
        fmt::format("generation {} (version {})", orphan.generation, orphan.version);
    const auto home = facts.desired.placement.find(orphan.id.index);
    one.is_from_interruption = facts.isInterrupted();
    one.is_repairable = one.is_from_interruption || mayRemove(facts, orphan);
    one.generation = orphan.generation;
    one.removes = orphan.elsewhere;
    one.problem = fmt::format("{} still runs on {}, {}", which, orphan.host, orphan.why());
    one.remedies = remediesOfOrphan(facts, orphan);
    if (one.is_from_interruption || !one.is_repairable)
      one.repaired = fmt::format("stopping {} on {}, {}", which, orphan.host, orphan.why());
    else if (home == facts.desired.placement.end())
      one.repaired =
          fmt::format("{} removed from {}: it is no longer placed", orphan.id, orphan.host);
    else
      one.repaired = fmt::format("{} removed from {}: it {} on {}", orphan.id, orphan.host,
                                 isStopped(facts.desired, orphan.id.index) ? "is stopped" : "runs",
                                 home->second);
  }
  for (const Endpoint& endpoint : snapshot.published) {
    if (isOpen(facts.desired) || facts.desired.placement.contains(endpoint.instance.index) ||
        !snapshot.hosts.contains(endpoint.host))
      continue;
    Drift& one = found.emplace_back(about(Wrong::kOrphan, {endpoint.instance, endpoint.host}));
    one.is_repairable = facts.wasSkipped(endpoint.host);
    one.withdraws = one.removes = true;
    one.problem = fmt::format("is published on {}, but not placed", endpoint.host);
    one.remedies = byCommand("See what differs", "plan", facts, Aim::kInspect);
    one.repaired =
        fmt::format("{} removed from {}: it is no longer placed", endpoint.instance, endpoint.host);
  }
}

void checkRetired(const Facts& facts, Differences& found) {
  for (const auto& [host, state] : facts.snapshot.hosts) {
    std::set<int> seen;
    for (const InstanceStatus& status : state.instances) {
      if (!seen.insert(status.index).second) continue;
      Drift& one =
          found.emplace_back(about(Wrong::kOrphan, {{facts.snapshot.service, status.index}, host}));
      // Remove it only if the record names this host. A registry that was restored from before a
      // later deploy would call the service retired too.
      one.is_repairable = facts.wasSkipped(host) || isPlacedOn(facts.desired, status.index, host);
      one.removes = true;
      one.withdraws = facts.endpointOf(status.index) != nullptr;
      one.problem = fmt::format("is still on {}, although it was retired", host);
      one.remedies = byCommand("Remove it", "retire", facts);
      one.repaired = fmt::format("{} removed from {}: it was retired", one.id, host);
    }
  }
}

// ---- interrupted operations ----

void checkMoves(const Facts& facts, Differences& found) {
  const FinishedMoves moves = findFinishedMoves(facts.snapshot);
  for (const auto& [index, host] : moves.places) {
    Drift& move = found.emplace_back(
        about(Wrong::kUnrecordedMove, {{facts.snapshot.service, index}, HostName(host)}));
    move.is_from_interruption = true;
    for (const Endpoint& arrived : moves.arrived) {
      if (arrived.instance.index != index) continue;
      move.endpoint = arrived;
      move.repaired = fmt::format(
          "is published on {}: its move there is incomplete, and it is not available on {}", host,
          facts.desired.placement.at(index));
    }
  }
}

void checkRollout(const Snapshot& snapshot, Differences& found) {
  const Desired& desired = snapshot.desired;
  const std::string rollout = "the incomplete rollout of version " + desired.unfinished();
  Drift& one = found.emplace_back(Drift{Wrong::kInterrupted, {snapshot.service, -1}});
  one.is_from_interruption = true;
  one.is_repairable = allRunAsDesired(snapshot);
  one.problem = openChangeText(desired);
  one.remedies = forOpenChange(factsOf(snapshot));
  one.repaired = desired.version.empty()
                     ? rollout + " is cancelled, and no instance runs"
                     : withRemedies(fmt::format("{} is cancelled, and version {} remains deployed",
                                                rollout, desired.version),
                                    {commandStep("See whether anything is left to do",
                                                 "plan " + snapshot.service.str(), Aim::kInspect)});
}

void checkSkips(const Facts& facts, Differences& found) {
  std::set<HostName> behind;
  for (const Drift& one : found) behind.insert(one.host);
  for (const std::string& name : facts.desired.left_on)
    if (const HostName host(name); facts.snapshot.hosts.contains(host) && !behind.contains(host))
      found.push_back({Wrong::kObsoleteSkip, {facts.snapshot.service, -1}, host});
}

// ---- details ----

void checkRenderings(const Snapshot& snapshot, Differences& found) {
  const Renderings& renderings = snapshot.details.renderings;
  for (const StaleInstance& stale : renderings.stale) {
    Drift& one = found.emplace_back(about(Wrong::kStaleRendering, stale.place()));
    one.problem = "has old endpoints of the services that it depends on";
    one.remedies = {commandStep("Repair it", "sync")};
    one.signals = renderings.reaction.action != OnChange::kNone && !stale.needs_only_files &&
                  !renderings.refusal && !renderings.is_postponed &&
                  !staysStopped(snapshot, stale.place());
  }
  for (const auto& [placed, error] : renderings.unknown) {
    if (error.code != Code::kBadInput) continue;
    Drift& one = found.emplace_back(about(Wrong::kStaleRendering, placed));
    one.is_repairable = false;
    one.problem = fmt::format(
        "still has the old endpoints, since its config cannot be made with the new ones: {}",
        error.message);
    one.remedies = {commandStep("Update it", "apply " + snapshot.service.str())};
    one.remedies.front().do_first = "fix that";
  }
}

void checkDetails(const Snapshot& snapshot, Differences& found) {
  const Details& details = snapshot.details;
  const auto add = [&](Wrong kind, const HostName& host, const std::string& problem,
                       std::string repaired) {
    found.push_back({.kind = kind,
                     .id = {snapshot.service, -1},
                     .host = host,
                     .problem = problem,
                     .remedies = {commandStep("Repair it", "sync")},
                     .repaired = std::move(repaired)});
  };
  for (const HostName& host : details.unstaged)
    add(Wrong::kUnstaged, host, "",
        fmt::format("{} {} staged on {} for failover", snapshot.service, snapshot.desired.version,
                    host));
  for (const auto& [host, what] : details.stale_settings)
    add(Wrong::kStaleSettings, host,
        what.empty() ? ""
                     : fmt::format("has other {} than the inventory", fmt::join(what, " and ")),
        "");
  if (details.has_stale_routes)
    add(Wrong::kStaleRoutes, {}, "the ingress has the routes of an earlier deploy",
        fmt::format("the routes of {} updated", snapshot.service));
  for (const HostName& host : details.stale_proxies)
    add(Wrong::kStaleRoutes, host, "has old routes or certificates",
        fmt::format("the proxy on {} updated", host));
  checkRenderings(snapshot, found);
}

void checkUnlocked(const Facts& facts, Differences& found) {
  const Snapshot& snapshot = facts.snapshot;
  if (snapshot.lock == LockStatus::kStale)
    found.push_back(
        {.kind = Wrong::kStaleLock, .id = {snapshot.service, -1}, .is_from_interruption = true});
  if (facts.desired.isRetired()) {
    checkRetired(facts, found);
    return checkDetails(snapshot, found);
  }
  checkMoves(facts, found);
  for (const Placed& placed : placementOf(snapshot.service, facts.desired))
    checkPlaced(facts, placed, found);
  checkOrphans(facts, found);
  if (isOpen(facts.desired))
    checkRollout(snapshot, found);
  else
    checkSkips(facts, found);
  checkDetails(snapshot, found);
}

}  // namespace

std::vector<Drift> findDifferences(const Snapshot& snapshot, const Manifest* manifest) {
  const Facts facts(snapshot, manifest);
  Differences found;
  if (snapshot.lock != LockStatus::kLive) checkUnlocked(facts, found);
  checkLost(facts, found);
  std::set<int> outdated;
  const bool may_be_behind =
      !facts.desired.left_on.empty() || !facts.desired.targets.behind.empty();
  for (const Endpoint& one : may_be_behind ? snapshot.published : std::vector<Endpoint>())
    if (const InstanceStatus* status = snapshot.current(one.host, one.instance.index);
        status != nullptr && (missedRollout(facts, one.host, *status) ||
                              wasPassedByRecovery(facts.desired, status->index)))
      outdated.insert(one.instance.index);
  for (Drift& one : findHealthDifferences(snapshot, outdated)) found.push_back(std::move(one));
  return found;
}

}  // namespace cctl::ops

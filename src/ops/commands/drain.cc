// `drain`: closes a host to new instances and moves or stops the ones that it has.
#include <algorithm>
#include <utility>

#include "model/config/master_service.h"
#include "ops/change/finish.h"
#include "ops/commands/migrate.h"
#include "ops/core/observe.h"
#include "ops/data/storage_warnings.h"
#include "ops/effects/effects.h"
#include "ops/engine/execute_intent.h"
#include "ops/guests/start_guests.h"
#include "ops/placement/placement_risks.h"
#include "ops/rendering/deployed.h"
#include "ops/runs/job_runs.h"
#include "ops/serving_checks/peers.h"

namespace cctl::ops {
namespace {

// Names the files that keep an instance on its host under --stop or --leave. Without those options
// it returns "", and the move is refused later.
std::string nameFilesThatPin(Operation& operation, const DrainRequest& request,
                             const Manifest& manifest, const Placed& where) {
  if (request.on_stuck == OnStuck::kRefuse || request.without_data || manifest.stateful ||
      !(keepsFiles(manifest) || mayHideState(manifest)))
    return "";
  const Result<Snapshot> snapshot =
      observeService(operation, manifest.service, std::vector{where.host});
  FileSurvey survey(operation);
  return snapshot ? nameLeavingFiles(survey, manifest, where, snapshot->generations()) : "";
}

// Such a job would refuse its move, and must not keep the other services on the host.
bool isJobThatMustStay(Operation& operation, const DrainRequest& request,
                       const Manifest& manifest) {
  return manifest.place.count && request.skip_unreachable && !operation.allows_degraded &&
         mayRunOnUnreachable(operation, manifest, request.host);
}

// An interrupted drain may have noted an instance in `mark` without stopping it.
void chooseMoves(Operation& operation, const DrainRequest& request, const HostMark& mark,
                 Occupancy& occupancy, const Manifest& manifest, const Desired& desired,
                 DrainOutcome& outcome) {
  ServiceMoves moves(manifest.service, desired);
  for (const auto& [id, host] : placementOf(moves.service, desired)) {
    if (host != request.host) continue;
    if (desired.version.empty())
      outcome.stuck.push_back(
          {id, fmt::format("{}: the first rollout of {}, {}, has not come to its end", id,
                           id.service, desired.unfinished())});
    else if (request.on_stuck == OnStuck::kStop && std::ranges::count(mark.stopped, id) > 0)
      outcome.stuck.push_back({id, fmt::format("{} was to be stopped before", id)});
    else if (isStopped(desired, id.index))
      outcome.held.push_back(id);
    else if (request.keep_data && manifest.stateful)
      outcome.stuck.push_back({id, fmt::format("{} stays with its data", id)});
    else if (const std::string files = nameFilesThatPin(operation, request, manifest, {id, host});
             !files.empty())
      outcome.stuck.push_back({id, fmt::format("{} stays with its files, such as {}", id, files)});
    else if (isJobThatMustStay(operation, request, manifest))
      outcome.failures.push_back(
          {id, host,
           fmt::format("not moved: {} cannot be reached, and may go on running the job; pass "
                       "--allow-degraded if it may run twice",
                       host)});
    else if (const Result<Move> move =
                 planMove(operation, occupancy, manifest, desired, {id, host}))
      moves.moves.push_back(*move);
    else
      outcome.stuck.push_back({id, move.error().message});
  }
  if (!moves.moves.empty()) outcome.services.push_back(std::move(moves));
}

Result<void> chooseAll(Operation& operation, const DrainRequest& request, const HostMark& mark,
                       DrainOutcome& outcome) {
  CCTL_TRY(const AllDesired all, readAllDesired(operation.registers));
  CCTL_TRY(Occupancy occupancy, occupancyForMoves(operation, all));
  CCTL_CHECK(markUnreachable(operation, occupancy));
  for (const HostName& host : request.leaving) occupancy.conditionOf(host).is_drained = true;
  const auto is_there = [&](const ServiceName& service) {
    return std::ranges::count(occupancy.placement(service), request.host, &Placed::host) > 0;
  };
  const Inventory& inventory = operation.inventory();
  for (const ServiceName& service : startOrder(inventory.services)) {
    // The agent serves whatever stays on the host or returns to it.
    if (!is_there(service) || inventory.isConsulAgent(service)) continue;
    if (const ServiceName owner(all.at(service).data_of); all.contains(owner)) {
      if (!request.dry_run && dataHostOf(all.at(owner)) != request.host)  // an interrupted move
        CCTL_CHECK(startGuests(operation, owner));
      if (!is_there(owner)) continue;
    }
    chooseMoves(operation, request, mark, occupancy, inventory.services.at(service),
                all.at(service), outcome);
  }
  // Only what the inventory has can be stopped.
  for (const auto& [service, desired] : all) {
    if (inventory.findService(service) != nullptr || isMasterService(inventory, service)) continue;
    const std::string why =
        fmt::format("left the inventory; 'clusterctl apply {}' removes it", service);
    for (const auto& [id, host] : placementOf(service, desired))
      if (host == request.host && request.on_stuck == OnStuck::kStop)
        outcome.failures.push_back({id, host, why});
      else if (host == request.host)
        outcome.stuck.push_back({id, fmt::format("{} {}", id, why)});
  }
  if (outcome.stuck.empty() || request.on_stuck != OnStuck::kRefuse) return {};
  std::string reasons;
  for (const Stuck& one : outcome.stuck) reasons += "\n  " + one.why;
  return fail(Code::kRefused,
              "nothing was changed: not everything can leave {}:{}\nor use --stop to stop these "
              "until undrain, --leave to leave them running",
              request.host, reasons);
}

// What others are moving here is placed here once they release its lock. An interrupted move may
// have sent clients here already, which counts even if the host is unreachable.
Result<void> awaitArrivals(Operation& operation, const DrainRequest& request) {
  CCTL_TRY(const AllDesired all, readAllDesired(operation.registers));
  for (const auto& entry : all) {
    const ServiceName& service = entry.first;
    const auto record = [&](Change&) -> Result<ChangeEnd> {
      CCTL_TRY(const Snapshot snapshot,
               observeService(operation, service, allHosts(operation.inventory())));
      CCTL_CHECK(recordEdit(operation, service, recordArrivals(snapshot)));
      return ChangeEnd();
    };
    if (std::ranges::none_of(entry.second.moving,
                             [&](const auto& one) { return one.second == request.host.str(); }))
      continue;
    if (request.dry_run)
      CCTL_CHECK(checkUnlocked(operation, {service}, request.lock_wait));
    else
      CCTL_CHECK(runTransaction(operation, {"drain", {service}, request.lock_wait, ""}, record));
  }
  return {};
}

// A refusal to stop a member comes before any move.
Result<void> checkStuckMayStop(Operation& operation, const DrainRequest& request,
                               const DrainOutcome& outcome) {
  if (request.on_stuck != OnStuck::kStop) return {};
  std::map<ServiceName, Placement> stuck;
  for (const Stuck& one : outcome.stuck) stuck[one.id.service].push_back({one.id, request.host});
  for (const auto& [service, instances] : stuck) {
    const Intent stop{Action::kStop, plainSetting(operation, service), instances};
    if (!stop.manifest().isReplicaSet() && stop.manifest().upgrade.min_serving == 0) continue;
    CCTL_TRY(const Planned planned, planIntent(operation, stop));
    CCTL_CHECK(requireMinServing(operation, planned,
                                 request.dry_run ? Patience::kAssumes : Patience::kWaits));
  }
  return {};
}

// They are noted before they move, so that an interrupted drain loses none.
Result<void> noteMoves(Operation& operation, const DrainRequest& request,
                       const DrainOutcome& outcome) {
  std::vector<InstanceId> moving;
  for (const ServiceMoves& one : outcome.services)
    if (!operation.inventory().services.at(one.service).stateful)
      moving.append_range(instancesOf(one.moves));
  if (moving.empty() || request.dry_run) return {};
  CCTL_CHECK(updateHostMark(operation.registers, request.host,
                            [&](HostMark& mark) { mark.addMoved(moving); }));
  return {};
}

// They are noted before they stop, so that an undrain starts what an interrupted drain had stopped.
Result<void> stopStuck(Operation& operation, const DrainRequest& request, DrainOutcome& outcome) {
  LifecycleRequest stop{request, Action::kStop, {}, request.host, 0, true};
  stop.is_step = true;
  for (const Stuck& one : outcome.stuck) stop.targets.push_back({one.id.service, one.id.index});
  if (!request.dry_run) {
    operation.reached("note what is stopped");
    CCTL_CHECK(updateHostMark(operation.registers, request.host, [&](HostMark& mark) {
      for (const Stuck& one : outcome.stuck)
        if (std::ranges::count(mark.stopped, one.id) == 0) mark.stopped.push_back(one.id);
    }));
  }
  const auto stopped = lifecycle(operation, stop);
  // Another command may have moved all of them meanwhile.
  if (!stopped)
    return stopped.error().code == Code::kUsage ? Result<void>() : fail(stopped.error());
  outcome.stopped = request.dry_run ? instancesOf(stopped->selected) : stopped->done;
  outcome.add(*stopped);
  outcome.error = stopped->error;
  for (const Stuck& one : outcome.stuck)
    if (!stopped->skipped.empty())
      outcome.failures.push_back(
          {one.id,
           request.host,
           "not stopped: its host is unreachable; drain it again with --stop when it is back",
           "",
           {},
           true});
  return {};
}

// Opens the host again, unless it was drained before. Returns why it is not drained.
Error unmark(Operation& operation, const HostName& host, const Error& why, DrainOutcome& outcome) {
  if (!outcome.marked || outcome.was_drained) return why;
  operation.reached("unmark host");
  const auto opened = updateHostMark(operation.registers, host, [&](HostMark& mark) {
    mark.moved = std::exchange(mark, {}).moved;
    for (const ServiceMoves& one : outcome.services) mark.removeMoved(instancesOf(one.moves));
  });
  outcome.marked = !opened;
  if (opened) return why;
  return {Code::kPartial, fmt::format("{}; {} stays closed to new instances: {}", why.message, host,
                                      opened.error().message)};
}

}  // namespace

Result<DrainOutcome> drain(Operation& operation, const DrainRequest& request) {
  const MoveSettings settings{request, "drain", false, true};
  operation.vacates_hosts = true;
  operation.draining = request.leaving;
  operation.draining.insert(request.host);
  operation.allows_overcommit = true;  // a lack of room must not keep anything on the host
  operation.fleet.begin(allHosts(operation.inventory()), Need::kPlaced);
  CCTL_TRY(const auto lease, lockHost(operation, request.host, settings));
  CCTL_TRY(const HostMark before, readHostMark(operation.registers, request.host));
  DrainOutcome outcome;
  outcome.was_drained = before.drained;
  outcome.marked = !request.dry_run;
  if (!request.dry_run) {
    operation.reached("mark host");
    CCTL_CHECK(updateHostMark(operation.registers, request.host, [&](HostMark& mark) {
      if (!mark.drained)
        mark = {true, operation.identity.text(), operation.runtime().wall(), {}, true, mark.moved};
    }));
  }
  const Result<void> moved =
      awaitArrivals(operation, request)
          .and_then([&] { return chooseAll(operation, request, before, outcome); })
          .and_then([&] { return checkStuckMayStop(operation, request, outcome); })
          .and_then([&] { return noteMoves(operation, request, outcome); })
          .and_then([&] { return carryOutMoves(operation, settings, outcome); });
  if (!moved) return fail(unmark(operation, request.host, moved.error(), outcome));
  bool was_in_vain = outcome.error && !outcome.services.empty() && !outcome.hasMovedAny();
  if (request.on_stuck == OnStuck::kStop && !outcome.error && !outcome.stuck.empty())
    if (const Result<void> stopped = stopStuck(operation, request, outcome); !stopped) {
      outcome.error = stopped.error();
      was_in_vain = outcome.services.empty();
    }
  if (outcome.error && was_in_vain)
    outcome.error = unmark(operation, request.host, *outcome.error, outcome);
  if (!outcome.error && !request.dry_run)
    if (const auto ended = updateHostMark(operation.registers, request.host,
                                          [](HostMark& mark) { mark.draining = false; });
        !ended)
      outcome.error = ended.error();
  if (!outcome.error)
    if (const auto removed = removeOrphansOn(operation, settings, request.host); !removed)
      outcome.error = removed.error();
  CommandEnd end{outcome.propagation};
  if (!outcome.services.empty() || !outcome.stopped.empty()) end.unsynced.reset();
  const bool was_refused = was_in_vain && !outcome.services.empty() && !outcome.hasBegunAny();
  if (!request.dry_run && !was_refused) outcome.propagation = finish(operation, end);
  return outcome;
}

}  // namespace cctl::ops

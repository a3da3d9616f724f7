#include "ops/commands/rebalance.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "ops/change/finish.h"
#include "ops/core/observe.h"
#include "ops/core/recent_reads.h"
#include "ops/engine/reconcile.h"
#include "ops/placement/host_sizes.h"
#include "ops/placement/occupancy.h"
#include "ops/plan/handovers.h"
#include "ops/plan/targets.h"
#include "ops/rendering/deployed.h"
#include "ops/serving/serving.h"
#include "ops/state/open_change.h"

namespace cctl::ops {
namespace {

using MovesByService = std::map<ServiceName, std::vector<Move>>;

MovesByService movesOfRound(const std::vector<RebalanceMove>& plan, int round) {
  MovesByService moves;
  for (const RebalanceMove& one : plan)
    if (one.round == round) moves[one.move.id.service].push_back(one.move);
  return moves;
}

// Unlike OpenKind::kMove, it still holds after the new hosts are recorded.
bool hasOpenMove(const Desired& desired) {
  return isOpen(desired) && desired.rolling_to == desired.version && !desired.targets.open;
}

// Empty if the instance may move. A broken one would probably fail on its new host too.
std::string_view whyInstanceStays(const Snapshot& snapshot, const Placed& placed) {
  if (isStopped(snapshot.desired, placed.instance.index)) return "it is stopped";
  const protocol::InstanceStatus* status = snapshot.current(placed.host, placed.instance.index);
  if (status != nullptr && status->job)
    return status->job->running_since ? "it has a run in progress" : "";
  return standingOf(snapshot, placed).serves() ? "" : "it does not serve";
}

// A dry run installs no shim, so it cannot ask a new host for its size.
void assumeSizes(const Operation& operation, Occupancy& occupancy) {
  std::vector<HostSize> sizes;
  std::vector<HostName> unknown;
  for (const HostName& host : allHosts(operation.inventory())) {
    const HostCondition& state = occupancy.conditionOf(host);
    if (state.size.memory > 0)
      sizes.push_back(state.size);
    else if (!state.is_down && !state.is_silent && !state.is_drained)
      unknown.push_back(host);
  }
  if (sizes.empty()) return;
  std::ranges::sort(sizes, {}, &HostSize::memory);
  const HostSize median = sizes[sizes.size() / 2];
  for (const HostName& host : unknown) {
    occupancy.conditionOf(host).size = {median.memory, median.cpus};
    operation.warnOnce(host.str(), fmt::format("has no shim yet, so this assumes {} of memory",
                                               humanSize(median.memory)));
  }
}

class Rebalancing {
 public:
  Rebalancing(Operation& operation, const RebalanceRequest& request)
      : operation_(operation), request_(request), settings_{request, "rebalance", true, true} {
    settings_.is_step = true;
  }

  Result<RebalanceOutcome> run() {
    const Timer timer(operation_.runtime());
    CCTL_TRY(const bool has_recovered, recoverInterruptedMoves());
    Result<bool> is_done = false;
    while (is_done && !*is_done) is_done = planAndMove();
    if (!is_done && !outcome_.hasBegunAny()) return fail(is_done.error());
    if (!is_done) outcome_.error = is_done.error();
    CommandEnd end{outcome_.propagation};
    if (!has_recovered) end.unsynced.reset();
    if (has_recovered || (!request_.dry_run && outcome_.hasBegunAny()))
      outcome_.propagation = finish(operation_, end);
    outcome_.took = timer.elapsed();
    return std::move(outcome_);
  }

 private:
  bool isSelected(const ServiceName& service) const {
    return request_.services.empty() || request_.services.contains(service);
  }

  // Completes or cancels the moves of an interrupted command, so that their services are not
  // skipped, and returns whether there were any. It also removes the old copies of earlier moves.
  Result<bool> recoverInterruptedMoves() {
    if (request_.dry_run) return false;
    CCTL_TRY(const AllDesired all, readAllDesired(operation_.registers));
    const Inventory& inventory = operation_.inventory();
    bool has_recovered = false;
    for (const auto& [service, desired] : all) {
      if (!isSelected(service) || inventory.findService(service) == nullptr) continue;
      for (const std::string& host : desired.left_on)
        if (!isOpen(desired) && inventory.findHost(HostName(host)) != nullptr)
          CCTL_CHECK(removeOrphansOn(operation_, settings_, HostName(host), service.str()));
      if (!hasOpenMove(desired)) continue;
      const Result<Reconciled> done =
          lockAndReconcile(operation_, service, recoveryPolicy("rebalance", request_.lock_wait));
      if (!done && done.error().code != Code::kLocked) return fail(done.error());
      has_recovered |= done.has_value();
    }
    return has_recovered;
  }

  // Plans the moves, and makes them in rounds. False if a check finds another instance that cannot
  // move: the caller must plan again.
  Result<bool> planAndMove() {
    CCTL_TRY(const std::vector<RebalanceMove> moves, plan());
    for (int round = 0; !outcome_.error; ++round) {
      const MovesByService due = movesOfRound(moves, round);
      if (due.empty()) break;
      const bool is_only_listed = request_.dry_run && round > 0;
      const size_t known = staying_.size();
      MigrateOutcome part;
      RecentReads recent(operation_.runtime());
      for (const auto& [service, own] : due) {
        part.services.emplace_back(service, all_.at(service), own);
        if (!is_only_listed) CCTL_CHECK(check(part.services.back(), recent));
      }
      if (staying_.size() > known) return false;
      if (!is_only_listed) CCTL_CHECK(carryOutMoves(operation_, settings_, part));
      for (const RebalanceMove& one : moves)
        if (one.round == round) outcome_.planned.push_back(one);
      outcome_.services.append_range(part.services);
      outcome_.propagation.add(part.propagation);
      outcome_.error = part.error;
    }
    return true;
  }

  Result<std::vector<RebalanceMove>> plan() {
    const Inventory& inventory = operation_.inventory();
    CCTL_TRY(all_, readAllDesired(operation_.registers));
    Operation reader = operation_;
    CCTL_TRY(const ServiceMap* deployed, servicesAsDeployed(reader));
    CCTL_TRY(const std::set<HostName> drained, readDrained(operation_.registers));
    Occupancy occupancy = occupancyOf(footprintsOf(*deployed), placementsOf(all_), drained);
    CCTL_CHECK(markUnreachable(operation_, occupancy));
    measureHosts(operation_, allHosts(inventory), occupancy);
    if (request_.dry_run) assumeSizes(operation_, occupancy);
    std::vector<MovableService> movable;
    for (const auto& [service, manifest] : *deployed) {
      if (!all_.contains(service) || isMasterService(inventory, service) ||
          inventory.isConsulAgent(service) || !isSelected(service))
        continue;
      const Placement placement = placementOf(service, all_.at(service));
      if (const std::string_view why = whyServiceStays(manifest); !why.empty())
        skip(instancesOf(placement), why);
      MovableService one{&manifest};
      for (const auto& [id, host] : placement)
        if (staying_.contains(id)) one.staying.insert(id.index);
      if (one.staying.size() == placement.size()) continue;
      CCTL_TRY(one.without_secrets,
               findHostsWithoutSecrets(operation_, inventory, manifest, SecretsFrom::kHosts));
      movable.push_back(std::move(one));
    }
    return planRebalance(inventory, movable, std::move(occupancy));
  }

  std::string_view whyServiceStays(const Manifest& manifest) const {
    const Desired& desired = all_.at(manifest.service);
    if (operation_.inventory().findService(manifest.service) == nullptr)
      return "it is not in the inventory";
    if (hasOpenMove(desired)) return "a move of it has not ended";
    if (desired.spec_digest.empty() || !desired.rolling_to.empty())
      return "its rollout has not ended";
    return whyImmovable(manifest);
  }

  // Skips what cannot move now.
  Result<void> check(ServiceMoves moves, RecentReads& recent) {
    CCTL_TRY(const Snapshot snapshot, observeService(operation_, moves.service));
    const Placement placement = placementOf(moves.service, snapshot.desired);
    if (std::ranges::any_of(moves.moves, [&](const Move& move) {
          return !isPlacedOn(snapshot.desired, move.id.index, move.from);
        })) {
      skip(instancesOf(moves.moves), "another command has changed it meanwhile");
      return {};
    }
    if (std::ranges::any_of(moves.moves, [&](const Move& move) {
          return !whyInstanceStays(snapshot, {move.id, move.from}).empty();
        })) {
      for (const Placed& one : placement)
        if (const std::string_view why = whyInstanceStays(snapshot, one); !why.empty())
          skip({one.instance}, why);
      return {};
    }
    moves.target = targetOf(snapshot.desired, moves.moves.front().id.index);
    moves.version = Version(moves.target.version);
    Operation checker = operation_;
    checker.recent = &recent;
    const Result<void> allowed =
        resolveMoves(operation_, settings_, moves).and_then([&](WantedService wanted) {
          return checkRollout(checker, withMoves(std::move(wanted), moves));
        });
    if (allowed) return {};
    if (allowed.error().code == Code::kCancelled || allowed.error().code == Code::kNoQuorum)
      return allowed;
    skip(instancesOf(placement), allowed.error().message);
    return {};
  }

  void skip(std::vector<InstanceId> ids, std::string_view why) {
    std::erase_if(ids, [&](const InstanceId& id) { return !staying_.insert(id).second; });
    if (ids.empty()) return;
    std::vector<SkippedInstances>& all = outcome_.staying;
    if (all.empty() || all.back().why != why || all.back().instances[0].service != ids[0].service)
      all.push_back({{}, std::string(why)});
    all.back().instances.append_range(ids);
  }

  Operation& operation_;
  const RebalanceRequest& request_;
  MoveSettings settings_;
  AllDesired all_;  // as of the latest plan
  std::set<InstanceId> staying_;
  RebalanceOutcome outcome_;
};

}  // namespace

Result<RebalanceOutcome> rebalance(Operation& operation, const RebalanceRequest& request) {
  operation.fleet.begin(allHosts(operation.inventory()), Need::kPlaced);
  return Rebalancing(operation, request).run();
}

}  // namespace cctl::ops

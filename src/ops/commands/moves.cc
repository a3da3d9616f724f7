#include "ops/commands/moves.h"

#include <algorithm>

#include "base/digest.h"
#include "model/place/relocation.h"
#include "ops/advice/refusals.h"
#include "ops/change/carry_out.h"
#include "ops/change/decide.h"
#include "ops/core/command_snapshot.h"
#include "ops/core/new_record.h"
#include "ops/core/observe.h"
#include "ops/core/recent_reads.h"
#include "ops/engine/reconcile.h"
#include "ops/placement/host_sizes.h"
#include "ops/placement/occupancy.h"
#include "ops/placement/scaling.h"
#include "ops/plan/handovers.h"
#include "ops/plan/targets.h"
#include "ops/rendering/deployed.h"
#include "ops/state/read_sets.h"
#include "protocol/staging.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {
namespace {

Result<RunSetting> asDeployed(Operation& operation, const ServiceMoves& moves) {
  CCTL_CHECK(operation.inventory().service(moves.service.str()));
  if (moves.target.spec.empty()) return plainSetting(operation, moves.service);
  auto setting = deployedSetting(operation, moves.service, moves.target);
  if (setting || setting.error().code == Code::kNoQuorum) return setting;
  return fail(setting.error().context(
      fmt::format("{}: nothing was moved: its manifest was changed since {} was deployed, and "
                  "the deployed manifest is not available; 'clusterctl apply {}' first",
                  moves.service, moves.version, moves.service)));
}

// A canary stays a canary, so the moves of one service may need two rollouts.
Result<void> splitByTarget(Operation& operation, std::vector<ServiceMoves>& services) {
  std::vector<ServiceName> names;
  names.reserve(services.size());
  for (const ServiceMoves& all : services) names.push_back(all.service);
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(operation.registers,
                                                        registersOfServices({"desired/"}, names)));
  std::vector<ServiceMoves> parts;
  for (const ServiceMoves& all : services) {
    CCTL_TRY(const Desired desired, readDesired(batch, all.service));
    std::map<RolloutTarget, std::vector<Move>> by_target;
    for (const Move& move : all.moves) by_target[targetOf(desired, move.id.index)].push_back(move);
    for (auto& [target, moves] : by_target) {
      ServiceMoves& part = parts.emplace_back(all.service, desired, std::move(moves));
      part.version = Version(target.version);
      part.target = target;
    }
  }
  services = std::move(parts);
  return {};
}

// Other hosts for what was to go to one that was drained since; false: there was none such.
Result<bool> redirect(Operation& operation, ServiceMoves& moves) {
  CCTL_TRY(const AllDesired all, readAllDesired(operation.registers));
  CCTL_TRY(const Manifest* manifest, operation.inventory().service(moves.service.str()));
  CCTL_TRY(Occupancy occupancy, occupancyForMoves(operation, all, manifest));
  CCTL_CHECK(markUnreachable(operation, occupancy));
  CCTL_TRY(const Desired desired, readDesired(operation.registers, moves.service));
  bool any = false;
  for (Move& move : moves.moves) {
    const HostCondition& target = occupancy.conditionOf(move.to);
    const bool is_closed = target.is_drained || target.is_down;
    CCTL_TRY(move, planMove(operation, occupancy, *manifest, desired, {move.id, move.from},
                            is_closed ? std::nullopt : std::optional(move.to)));
    any |= is_closed;
  }
  return any;
}

bool isOnNewHosts(Operation& operation, const WantedService& wanted, const ServiceMoves& moves) {
  const protocol::OfferRequest offer{.service = wanted.service.str(),
                                     .version = wanted.version.str(),
                                     .digest = wanted.release_digest,
                                     .verify = !wanted.options.dry_run};
  return std::ranges::all_of(moves.moves, [&](const Move& move) {
    operation.fleet.begin({move.to}, Need::kShim);
    const auto reply = operation.fleet.await(move.to).and_then([&](HostConnection* host) {
      return host->shim->call<protocol::OfferReply>(offer, Deadline::in(kRequestTimeout),
                                                    operation.cancel);
    });
    return reply && reply->has_release;
  });
}

// Leaves the sync to the scheduler.
Result<DeployOutcomes> rollOutMoves(Operation& operation, const Wanted& wanted, TaskEnd& end) {
  if (wanted.services.front().options.dry_run) return rollOut(operation, wanted);
  CCTL_CHECK(acceptProposal(operation, decide(wanted, Seen())));
  CarriedOut done = carryOut(operation, wanted);
  operation.takeFindings(*done.operation);
  if (done.refusal) return fail(*done.refusal);
  end.changed = done.end.unsynced;
  return std::move(done.groups.front());
}

// An error means that nothing was changed. Otherwise `moves` has its outcome, or is empty.
Result<void> moveOne(Operation& operation, const MoveSettings& settings, ServiceMoves& moves,
                     const WantedService& wanted, TaskEnd& end) {
  if (settings.only_from) {
    CCTL_TRY(const Desired now, readDesired(operation.registers, moves.service));
    std::erase_if(moves.moves,
                  [&](const Move& move) { return !isPlacedOn(now, move.id.index, move.from); });
    if (moves.moves.empty()) return {};
  }
  for (;;) {
    const Result<DeployOutcomes> moved = rollOutMoves(operation, withMoves(wanted, moves), end);
    if (moved) {
      moves.outcome = combineOutcomes(*moved);
      return {};
    }
    if (moved.error().code != Code::kConflict || settings.only_there) return fail(moved.error());
    CCTL_TRY(const bool is_redirected, redirect(operation, moves));
    if (!is_redirected) return fail(moved.error());
  }
}

std::optional<Error> errorOfMoves(const ServiceMoves& moves) {
  if (!moves.outcome) return std::nullopt;
  if (moves.outcome->error || moves.outcome->backups.empty()) return moves.outcome->error;
  return Error{Code::kPartial,
               moves.outcome->backups.front().text() + "; keep the copy that it has left behind"};
}

// A move of data has the hosts' disks and network to itself.
Task taskOfMoves(const WantedService& wanted, const ServiceMoves& moves) {
  Task task{.services = {moves.service}, .runs_alone = wanted.stateful};
  for (const Move& move : moves.moves) {
    // A job starts no process, and its wait for a run must not hold up other services.
    if (!wanted.manifest().isJob()) ++task.starts[move.to];
    task.claimFixedPorts(move.from, wanted.manifest());
    task.claimFixedPorts(move.to, wanted.manifest());
  }
  return task;
}

// It has the code of the worst error, and the messages of all.
std::optional<Error> joinErrors(const std::vector<std::optional<Error>>& errors) {
  std::optional<Error> worst;
  std::vector<std::string> messages;
  for (const std::optional<Error>& error : errors) {
    worst = worseOf(worst, error);
    if (error && std::ranges::count(messages, error->message) == 0)
      messages.push_back(error->message);
  }
  if (worst) worst->message = fmt::format("{}", fmt::join(messages, "\n"));
  return worst;
}

Result<void> moveAll(Operation& caller, const MoveSettings& settings,
                     const std::vector<WantedService>& wanted, MigrateOutcome& outcome) {
  constexpr size_t kMovesAtOnce = 8;
  TaskList list{.parallel = settings.dry_run ? 1 : settings.parallel, .by_default = kMovesAtOnce};
  for (size_t i = 0; i < wanted.size(); ++i)
    list.tasks.push_back(taskOfMoves(wanted[i], outcome.services[i]));
  std::vector<std::optional<Error>> errors(wanted.size());
  const auto move = [&](size_t i, Operation& own) {
    TaskEnd end;
    const Result<void> begun = moveOne(own, settings, outcome.services[i], wanted[i], end);
    errors[i] = begun ? errorOfMoves(outcome.services[i]) : begun.error();
    end.has_failed = errors[i].has_value();
    return end;
  };
  Operation operation = caller;
  CCTL_TRY(TasksDone done, runTasks(operation, std::move(list), move));
  if (done.unsynced)
    done.so_far.add(syncAfterChange(operation, *done.unsynced, CheckoutUse::kIfCurrent));
  if (outcome.hasBegunAny()) outcome.propagation.add(std::move(done.so_far));
  outcome.error = joinErrors(errors);
  return {};
}

}  // namespace

bool MigrateOutcome::hasBegunAny() const {
  return std::ranges::any_of(services,
                             [](const ServiceMoves& one) { return one.outcome.has_value(); });
}

bool MigrateOutcome::hasMovedAny() const {
  return std::ranges::any_of(services, [](const ServiceMoves& one) {
    if (!one.outcome) return false;
    const std::optional<Error>& ended = one.outcome->error;
    return !ended || (ended->code != Code::kRolledBack && ended->code != Code::kCancelled);
  });
}

Result<Occupancy> occupancyForMoves(Operation& operation, const AllDesired& all,
                                    const Manifest* only) {
  const bool with_limits =
      std::ranges::any_of(operation.inventory().services, [&](const auto& one) {
        return (only == nullptr || one.first == only->service) &&
               footprintOf(one.second).hasLimit();
      });
  CCTL_TRY(const std::set<HostName> drained, readDrained(operation.registers));
  return occupancyOf(readFootprints(operation, with_limits), placementsOf(all), drained);
}

Result<void> markUnreachable(Operation& operation, Occupancy& occupancy) {
  CCTL_TRY(const ConcernedHosts hosts,
           awaitConcerned(operation, operation.fleet.inUse(), kAnyNumber));
  for (const HostName& host : hosts.skipped) occupancy.conditionOf(host).is_down = true;
  return {};
}

Result<Move> planMove(Operation& operation, Occupancy& occupancy, const Manifest& manifest,
                      const Desired& desired, const Placed& placed,
                      const std::optional<HostName>& to) {
  CCTL_TRY(const auto without_secrets, findHostsWithoutSecrets(operation, operation.inventory(),
                                                               manifest, SecretsFrom::kHosts));
  const PlaceInput input{.inventory = operation.inventory(),
                         .manifest = manifest,
                         .occupancy = occupancy,
                         .scaled = scaledCount(desired, manifest),
                         .without_secrets = without_secrets};
  Result<HostChoice> choice;
  if (to) {
    CCTL_CHECK(checkNewHost(input, placed, *to));
  } else {
    chooseBySize(operation, input.inventory, manifest, occupancy, [&] {
      choice = findNewHost(input, placed);
      return choice ? std::vector{choice->placed.host} : std::vector<HostName>();
    });
    if (!choice) return fail(choice.error());
    reportChoice(operation, *choice);
  }
  Move move{placed.instance, placed.host, to ? *to : choice->placed.host};
  occupancy.move(move);
  return move;
}

Result<WantedService> resolveMoves(Operation& operation, const MoveSettings& settings,
                                   const ServiceMoves& moves) {
  CCTL_TRY(const RunSetting deployed, asDeployed(operation, moves));
  WantedService wanted = wantedFromInventory(operation, moves.service, settings.action, {settings});
  wanted.inventory = {deployed.owner, deployed.inventory};
  wanted.version = moves.version;
  wanted.restore = settings.restore;
  wanted.stateful |= deployed.manifest->stateful;
  CCTL_CHECK(resolveDeployedRelease(operation, wanted));
  // A move must not begin without the files that a new host needs.
  if (const auto on_hosts = wanted.release->on_hosts;
      on_hosts && !(on_hosts->knows_programs && isOnNewHosts(operation, wanted, moves))) {
    CCTL_TRY(const ReleaseSource whole, on_hosts->download(operation));
    CCTL_CHECK(setRelease(whole, wanted));
  }
  return wanted;
}

Wanted withMoves(WantedService service, const ServiceMoves& moves) {
  for (const Move& move : moves.moves) service.moves[move.id.index] = move.to;
  Wanted wanted;
  wanted.add(std::move(service));
  return wanted;
}

Result<std::unique_ptr<Lease>> lockHost(Operation& operation, const HostName& host,
                                        const MoveSettings& settings) {
  const std::string name = fmt::format("host {}", host);
  if (settings.dry_run) {
    CCTL_CHECK(checkUnlocked(operation, {ServiceName(name)}, settings.lock_wait));
    return nullptr;
  }
  operation.reached("lock host");
  CCTL_TRY(auto lease, Lease::acquire(operation.registers,
                                      {name, newRecord(operation, settings.action, randomHex(8)),
                                       settings.lock_wait, false, &operation.runtime()},
                                      operation.events, operation.cancel));
  CCTL_CHECK(lease->recordedLeftBehind());  // the host's mark tells
  return lease;
}

Result<void> carryOutMoves(Operation& operation, const MoveSettings& settings,
                           MigrateOutcome& outcome) {
  const Timer timer(operation.runtime());
  CCTL_CHECK(splitByTarget(operation, outcome.services));
  operation.vacates_hosts = true;
  // Whatever must follow a job would wait for its run too.
  std::ranges::stable_partition(outcome.services, [&](const ServiceMoves& one) {
    const Manifest* manifest = operation.inventory().findService(one.service);
    return manifest == nullptr || !manifest->isJob();
  });
  std::vector<WantedService> wanted;
  for (const ServiceMoves& moves : outcome.services) {
    CCTL_TRY(wanted.emplace_back(), resolveMoves(operation, settings, moves));
  }
  // A single rollout checks itself before it changes anything.
  Refusals refusals;
  RecentReads recent(operation.runtime());
  Operation checker = operation;
  checker.recent = &recent;
  for (size_t i = 0; i < wanted.size() && wanted.size() > 1; ++i)
    refusals.add(checkRollout(checker, withMoves(wanted[i], outcome.services[i])));
  if (const Result<void> checked = refusals.result(); !checked)
    outcome.error = checked.error();
  else
    CCTL_CHECK(moveAll(operation, settings, wanted, outcome));
  std::erase_if(outcome.services, [](const ServiceMoves& one) { return one.moves.empty(); });
  outcome.took = timer.elapsed();
  return {};
}

Result<void> removeOrphansOn(Operation& operation, const MoveSettings& settings,
                             const HostName& host, const std::string& only) {
  const auto report = reportOf(operation.fleet, host, only, operation.cancel);
  if (!report) return {};
  std::set<ServiceName> there;
  for (const protocol::InstanceStatus& one : report->instances) there.emplace(one.service);
  CCTL_TRY(const auto seen,
           CommandSnapshot::read(operation, registersOfServices({"desired/", "endpoints/"},
                                                                {there.begin(), there.end()})));
  seen->askStatus({host}, there);
  RepairPolicy policy{{{}, false, {}, host}, settings.action, settings.lock_wait, settings.dry_run};
  policy.hosts = {host};
  for (const ServiceName& service : there) {
    CCTL_TRY(const Snapshot snapshot, observeService(seen->operation(), service, policy.hosts));
    if (snapshot.desired.version.empty() && snapshot.desired.placement.empty()) continue;
    // If the service is locked, whoever is at work there removes them.
    CCTL_TRY(const Reconciled done, reconcile(operation, snapshot, policy));
    if (!done.failures.empty())
      return fail(Code::kFailed, "{}: {}", host, done.failures.front().problem);
    for (const Drift& one : done.repaired)
      if (settings.dry_run)
        operation.events.warning(
            one.subject(),
            fmt::format("generation {} on {} would be stopped, as it does not belong there",
                        one.generation, host));
  }
  return {};
}

}  // namespace cctl::ops

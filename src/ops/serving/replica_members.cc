#include "ops/serving/replica_members.h"

#include <algorithm>

#include "ops/advice/remedies.h"
#include "ops/serving/downtime.h"
#include "ops/serving/standing.h"

namespace cctl::ops {
namespace {

// Why the member is not ready; empty if it is. Only its current generation counts, because members
// are published whatever their state.
std::string troubleOfMember(const Snapshot& snapshot, const ReplicaSetMember& member) {
  Standing standing{member.is_stopped ? OperatorState::kStopped : OperatorState::kInService,
                    obstacleOf(member.status ? &*member.status : nullptr), true};
  if (standing.couldServe() && member.isPending()) standing.obstacle = Obstacle::kNotReady;
  if (!snapshot.hosts.contains(member.where.host)) standing.obstacle = Obstacle::kHostSilent;
  return std::string(standingText(standing));
}

bool stopsMember(const Wave& wave, const ReplicaSetMember& member) {
  for (const Step& step : wave.steps)
    for (const OldGeneration& one : endedBy(step))
      if (one.place() == member.where) return true;
  return std::ranges::count(itemsOf<DiscardStep>(planOf(wave.steps)), member.where) > 0;
}

// Reorders the steps so that a member is published before it is observed, because a new generation
// may be elected at once.
void keepPublished(std::vector<Step>& steps) {
  std::erase_if(steps, isStepOf<DrainStep>);
  if (const auto publish = std::ranges::find_if(steps, isStepOf<PublishStep>);
      publish != steps.end()) {
    std::rotate(std::find_if(steps.begin(), publish, isStepOf<ObserveStep>), publish, publish + 1);
    std::erase_if(steps, isStepOf<WithdrawStep>);
  }
  const auto withdraw = std::ranges::find_if(steps, isStepOf<WithdrawStep>);
  if (const auto stop = std::find_if(withdraw, steps.end(), isStepOf<StopStep, HoldStep>);
      stop != steps.end())
    std::rotate(withdraw, withdraw + 1, stop + 1);
}

// The key by which waves are sorted. A removal comes last, because it cannot be undone.
std::pair<bool, StopTurn> turnOfWave(const Wave& wave, const Members& members) {
  StopTurn turn = StopTurn::kBroken;
  for (const ReplicaSetMember& one : members)
    if (stopsMember(wave, one)) turn = std::max(turn, one.turn());
  return {!renewsMember(wave), turn};
}

void assumeDone(const Wave& wave, Members& members) {
  const Plan part = planOf(wave.steps);
  Placement started = itemsOf<StartStep>(part);
  for (const OldGeneration& one : itemsOf<RestartStep>(part)) started.push_back(one.place());
  for (const Placed& one : started) {
    std::erase_if(members,
                  [&](const ReplicaSetMember& old) { return old.where.instance == one.instance; });
    members.insert(members.begin(), {one});
  }
}

// Advises `start` if a member is stopped, because nothing but an operator brings it back.
std::string adviceForStopped(const Members& members) {
  const auto stopped = std::ranges::find(members, true, &ReplicaSetMember::is_stopped);
  if (stopped == members.end()) return "";
  const std::string instance = stopped->where.instance.text();
  return "; " + remediesText({commandStep("Start that member first", "start " + instance)});
}

}  // namespace

StopTurn ReplicaSetMember::turn() const {
  if (status && status->isPrimary()) return StopTurn::kPrimary;
  return isHealthy() ? StopTurn::kReady : StopTurn::kBroken;
}

bool ReplicaSetMember::isPending() const {
  return status && status->state == protocol::InstanceState::kReady && status->member &&
         !status->member->is_known;
}

Members membersOf(const Snapshot& snapshot) {
  Members members;
  for (const Placed& where : placementOf(snapshot.service, snapshot.desired)) {
    ReplicaSetMember& member = members.emplace_back(ReplicaSetMember{where});
    if (const auto* status = snapshot.current(where.host, where.instance.index))
      member.status = *status;
    member.is_stopped = isStopped(snapshot.desired, where.instance.index);
    member.trouble = troubleOfMember(snapshot, member);
  }
  const std::vector<size_t> primaries = findPrimaries(reportsOf(members));
  for (size_t i = 0; i < members.size(); ++i)
    if (members[i].status && members[i].status->isPrimary())
      members[i].status->member->is_primary = std::ranges::count(primaries, i) > 0;
  return members;
}

std::vector<const protocol::InstanceStatus*> reportsOf(const Members& members) {
  std::vector<const protocol::InstanceStatus*> reports;
  for (const ReplicaSetMember& one : members)
    reports.push_back(one.status ? &*one.status : nullptr);
  return reports;
}

std::vector<size_t> findPrimaries(const std::vector<const protocol::InstanceStatus*>& reports) {
  std::vector<size_t> answering, silent;
  for (size_t i = 0; i < reports.size(); ++i)
    if (reports[i] != nullptr && reports[i]->isPrimary())
      (reports[i]->member->is_silent ? silent : answering).push_back(i);
  return answering.empty() ? silent : answering;
}

Result<const ReplicaSetMember*> primaryOf(const ServiceName& service, const Members& members) {
  const std::vector<size_t> primaries = findPrimaries(reportsOf(members));
  if (primaries.size() == 1) return &members[primaries.front()];
  return fail(Code::kRefused, "{} has {} primary; {}", service,
              primaries.empty() ? "no" : "more than one",
              remediesText({commandStep("See its members", "status " + service.str())}));
}

std::optional<protocol::BackupStatus> backupOfReplicaSet(
    const std::vector<const protocol::InstanceStatus*>& reports) {
  const std::vector<size_t> primaries = findPrimaries(reports);
  if (primaries.empty() || !reports[primaries.front()]->backup) return std::nullopt;
  protocol::BackupStatus all = *reports[primaries.front()]->backup;
  for (const protocol::InstanceStatus* one : reports) {
    if (one == nullptr || !one->backup) continue;
    const protocol::BackupStatus& other = *one->backup;
    if (other.last && (!all.last || other.last->at > all.last->at)) {
      all.last = other.last;
      all.overdue_at = other.overdue_at;
    }
    if (other.check.attempted > all.check.attempted) all.check = other.check;
  }
  // Give a new primary an hour for its backup, because the member that made the last one may be
  // dead.
  const WallTime elected = reports[primaries.front()]->member->since;
  if (all.running && all.overdue_at < elected) all.overdue_at = elected + std::chrono::hours(1);
  return all;
}

// A primary without an epoch may have started empty, so it gets none from a standby.
std::optional<protocol::BackupLineage> lineageOfReplicaSet(const Members& members) {
  const auto primary = primaryOf({}, members);
  if (!primary || !(*primary)->status->backup) return std::nullopt;
  protocol::BackupLineage lineage = (*primary)->status->backup->lineage;
  if (lineage.epoch == 0) return std::nullopt;
  for (const ReplicaSetMember& one : members)
    if (one.isHealthy() && one.status->backup &&
        one.status->backup->lineage.repository == lineage.repository &&
        one.status->backup->lineage.epoch > lineage.epoch)
      lineage = one.status->backup->lineage;
  return lineage;
}

Members missingFromQuorum(const Members& electors) {
  Members missing;
  for (const ReplicaSetMember& one : electors)
    if (!one.isHealthy()) missing.push_back({one.where, std::nullopt, one.trouble});
  return electors.size() > 2 && missing.size() * 2 >= electors.size() ? missing : Members();
}

bool renewsMember(const Wave& wave) {
  return std::ranges::any_of(wave.steps,
                             isStepOf<StopStep, StartStep, RestartStep, ReloadStep, CommitMoveStep,
                                      DiscardStep, ResumeStep, RevertStep>);
}

Plan forReplicaSet(Plan plan, const Members& members) {
  for (Wave& wave : plan.waves) keepPublished(wave.steps);
  for (size_t i = 0; i < plan.waves.size(); ++i) chooseNextWave(plan.waves, i, members);
  plan.watches_answers = false;  // a standby gets no requests
  plan.guards_members = true;
  return plan;
}

void chooseNextWave(std::vector<Wave>& waves, size_t next, const Members& members) {
  const auto first = waves.begin() + static_cast<std::ptrdiff_t>(next);
  const auto best = std::ranges::min_element(
      first, waves.end(), {}, [&](const Wave& wave) { return turnOfWave(wave, members); });
  std::rotate(first, best, best + 1);
}

std::string whyDegrading(const Wave& wave, const Members& members) {
  std::vector<InstanceId> stopped;
  std::vector<std::string> troubles;
  size_t staying = 0;
  for (const ReplicaSetMember& one : members) {
    if (!stopsMember(wave, one)) {
      if (one.where.instance.service == members.front().where.instance.service) ++staying;
      if (!one.isHealthy())
        troubles.push_back(
            fmt::format("{} on {} {}", one.where.instance, one.where.host, one.trouble));
    } else if (one.turn() != StopTurn::kBroken) {
      stopped.push_back(one.where.instance);
    }
  }
  if (stopped.empty() || staying == 0) return "";
  // The loss of the majority is allowed for the restart of one of two members, which would
  // otherwise be impossible.
  const bool returns = std::ranges::any_of(wave.steps, isStepOf<PublishStep, CommitMoveStep>);
  if (troubles.empty() && (members.size() > 2 || !returns) && staying * 2 <= members.size())
    troubles.push_back(fmt::format("only {} of {} members would run", staying, members.size()));
  if (troubles.empty()) return "";
  return fmt::format("stopping {} could stop all writes, because {}", fmt::join(stopped, ", "),
                     fmt::join(troubles, " and "));
}

Result<void> checkNotDegrading(const Plan& plan, Members members) {
  for (const Wave& wave : plan.waves) {
    if (const std::string why = whyDegrading(wave, members); !why.empty())
      return fail(Code::kRefused, "nothing was changed: {}; --allow-degraded accepts that{}", why,
                  adviceForStopped(members));
    assumeDone(wave, members);
  }
  return {};
}

}  // namespace cctl::ops

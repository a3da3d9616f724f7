#include "ops/serving_checks/replica_set.h"

#include <algorithm>

#include "ops/core/observe.h"
#include "ops/serving/joint_turn.h"
#include "protocol/backups.h"

namespace cctl::ops {
namespace {

constexpr Millis kAskMembersEvery{250};
constexpr Millis kRolesSettleWithin{6'000};
constexpr Millis kRepairAwaitsMembers{10'000};   // short, because a repair is tried again later
constexpr Millis kStandbysFollowWithin{15'000};  // after a change of the primary
// For this long after a switchover, a standby may still pass its check because of the former
// primary.
constexpr Millis kLapseShowsWithin{10'000};

// Whether all members have reported, and at most one is primary. Each host probes on its own timer,
// so two can report a primary just after a switchover.
bool areRolesSettled(const Members& members) {
  return std::ranges::none_of(members, &ReplicaSetMember::isPending) &&
         findPrimaries(reportsOf(members)).size() <= 1;
}

void shareLineageAmong(Operation& operation, const Members& members) {
  const std::optional<protocol::BackupLineage> lineage = lineageOfReplicaSet(members);
  for (const auto& [where, status, trouble, is_stopped] : members) {
    if (!lineage || !trouble.empty() || !status->member || !status->backup ||
        status->backup->lineage == *lineage)
      continue;
    const protocol::LineageRequest request{operation.ref(where.instance), *lineage,
                                           status->backup->lineage.epoch};
    if (const auto sent = askHost(operation.fleet, where.host, request); !sent)
      operation.warnOnce(
          where.instance.text(),
          "cannot take over the backups until 'clusterctl sync': " + sent.error().message);
  }
}

Result<void> orderOrJoin(Operation& operation, const ServiceName& service, std::vector<Wave>& waves,
                         size_t next) {
  for (const Timer end(operation.runtime(), kStandbysFollowWithin); next + 1 < waves.size();) {
    CCTL_TRY(const Members members, observeMembers(operation, service));
    chooseNextWave(waves, next, members);
    if (!readyStandbys(members).empty()) break;
    if (end.passed()) {
      joinWaves(waves, next, members);
      break;
    }
    CCTL_CHECK(operation.runtime().sleep(kAskMembersEvery, operation.cancel));
  }
  return {};
}

}  // namespace

Result<Members> observeMembers(Operation& operation, const ServiceName& service) {
  Operation live = operation;
  live.answers = nullptr;
  CCTL_TRY(const Desired desired, readDesired(live.registers, service));
  std::vector<HostName> hosts = hostsOf(placementOf(service, desired));
  std::erase_if(hosts,
                [&](const HostName& host) { return !live.inventory().hosts.contains(host); });
  live.fleet.begin(hosts, Need::kShim);
  for (const Timer end(live.runtime(), kRolesSettleWithin);;) {
    CCTL_TRY(Members members, observeService(live, service, hosts).transform(membersOf));
    if (end.passed() || areRolesSettled(members)) return members;
    CCTL_CHECK(live.runtime().sleep(kAskMembersEvery, live.cancel));
  }
}

Result<Members> observeWithElectors(Operation& operation, const Manifest& manifest) {
  CCTL_TRY(Members members, observeMembers(operation, manifest.service));
  for (const ServiceName& needed : manifest.depends_on) {
    const Manifest* other = operation.inventory().findService(needed);
    if (other == nullptr || !other->stateful) continue;
    CCTL_TRY(const Members electors, observeMembers(operation, needed));
    members.append_range(missingFromQuorum(electors));
  }
  return members;
}

Result<ReplicaSetMember> awaitPrimary(Operation& operation, const ServiceName& service,
                                      Millis patience) {
  for (const Timer end(operation.runtime(), patience);;) {
    CCTL_TRY(const Members members, observeMembers(operation, service));
    const Result<const ReplicaSetMember*> primary = primaryOf(service, members);
    if (primary) return **primary;
    if (end.passed()) return fail(primary.error());
    CCTL_CHECK(operation.runtime().sleep(kAskMembersEvery, operation.cancel));
  }
}

// It first shares the backup lineage, because a member that an earlier wave has added may be
// elected in this one.
Result<std::set<InstanceId>> awaitTurn(const Execution& run, std::vector<Wave>& waves,
                                       size_t next) {
  Operation& operation = run.operation;
  if (operation.allows_degraded) CCTL_CHECK(orderOrJoin(operation, run.service(), waves, next));
  const Millis timeout = run.manifest().health.start_timeout;
  const Timer end(operation.runtime(),
                  run.policy.is_supervised ? timeout : std::min(timeout, kRepairAwaitsMembers));
  for (std::string reported;;) {
    CCTL_TRY(const Members members, observeWithElectors(operation, run.manifest()));
    chooseNextWave(waves, next, members);
    const std::string why = whyDegrading(waves[next], members);
    if (why.empty() || operation.allows_degraded) {
      shareLineageAmong(operation, members);
      return readyStandbys(members);
    }
    if (end.passed())
      return fail(run.policy.is_supervised ? Code::kPartial : Code::kFailed,
                  "{}; repeat the command once all members are ready, or add --allow-degraded",
                  why);
    if (std::exchange(reported, why) != why) operation.events.phase("waiting: " + why);
    CCTL_CHECK(operation.runtime().sleep(kAskMembersEvery, operation.cancel));
  }
}

// If the members cannot be observed, the last change is undone first.
void chooseNextUndo(const Execution& run, std::vector<Wave>& waves, size_t next) {
  Operation uninterrupted = run.operation;
  uninterrupted.cancel = nullptr;
  const size_t before = waves.size();
  if (orderOrJoin(uninterrupted, run.service(), waves, next) && waves.size() < before)
    run.operation.events.phase(waves[next].title);
}

Result<void> observeStandbys(const Execution& run, const Wave& wave, const Progress& progress) {
  Operation& operation = run.operation;
  if (progress.standbys.empty() || !run.policy.is_supervised || !changesSettings(wave)) return {};
  std::set<InstanceId> were_ready = progress.standbys;
  for (const auto& [id, running] : progress.results.started) were_ready.insert(id);
  const Timer least(operation.runtime(), kLapseShowsWithin);
  for (const Timer end(operation.runtime(), kLapseShowsWithin + kStandbysFollowWithin);;) {
    const Members members = observeMembers(operation, run.service()).value_or(Members());
    const auto primary = primaryOf(run.service(), members);
    if (primary && !progress.results.started.contains((*primary)->where.instance)) return {};
    if (least.passed() && !haveStandbysLapsed(members, were_ready)) return {};
    if (end.passed())
      return fail(Code::kFailed, "with this change, no standby follows the primary");
    CCTL_CHECK(operation.runtime().sleep(kAskMembersEvery, operation.cancel));
  }
}

Effects::Guard guardOfStandbys(const Execution& run, const Progress& progress) {
  if (progress.standbys.empty()) return {};
  return [&, limit = std::optional<Timer>()]() mutable -> Result<void> {
    Operation uninterrupted = run.operation;
    uninterrupted.cancel = nullptr;
    const auto members = observeMembers(uninterrupted, run.service());
    if (!members || !haveStandbysLapsed(*members, progress.standbys))
      limit.reset();
    else if (!limit)
      limit.emplace(run.operation.runtime(), kStandbysFollowWithin);
    else if (limit->passed())
      return fail(Code::kFailed, "not ready, and no other standby follows the primary any more");
    return {};
  };
}

void shareLineage(Operation& operation, const ServiceName& service) {
  shareLineageAmong(operation, observeMembers(operation, service).value_or(Members()));
}

}  // namespace cctl::ops

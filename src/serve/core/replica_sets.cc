#include "serve/core/replica_sets.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "ops/serving/replica_members.h"

namespace cctl::serve {
namespace {

constexpr Millis kLongestElection{45'000};
constexpr Millis kLongestRejoin{20'000};

ClusterProblem problemOfRoles(const ServiceName& name, const ReplicaSetSummary& replica_set) {
  std::vector<InstanceId> claims;
  for (const int index : replica_set.primaries) claims.push_back({name, index});
  return {.kind = ProblemKind::kPrimary,
          .critical = true,
          .text = claims.empty()
                      ? "no reachable instance is the primary"
                      : fmt::format("{} each claim to be the primary, so new connections wait",
                                    fmt::join(claims, " and ")),
          .service = name.str(),
          .since = replica_set.wrong_since,
          .next = {stepOf(Remedy::kReadLogs, name.str())}};
}

// Since when the one primary has had no ready standby, unless an operator has stopped all of them.
std::optional<WallTime> aloneSince(const ClusterSnapshot& cluster, const ServiceSummary& service) {
  if (service.replica_set->primaries.size() != 1) return std::nullopt;
  WallTime since{};
  bool has_broken = false;
  for (const InstanceRow& row : service.instances) {
    if (row.condition == Condition::kStopped) continue;
    const bool is_primary = row.index == service.replica_set->primaries.front();
    has_broken |= !is_primary;
    if (const auto host = cluster.hosts.find(HostName(std::string(row.host)));
        row.condition == Condition::kUnknown && host != cluster.hosts.end()) {
      if (host->second->state != HostState::kDown) return std::nullopt;  // it may well be ready
    }
    if (row.condition == Condition::kUnknown || row.status == nullptr) continue;
    if (is_primary)
      since = std::max(since, row.status->member->since);
    else if (row.status->hasLapsed())
      since = std::max(since, row.status->member->lapsed_at);
    else if (row.condition == Condition::kReady)
      return std::nullopt;
    else if (row.status->restarts == 0)
      since = std::max(since, row.status->since);
  }
  return has_broken ? std::optional(since) : std::nullopt;
}

ClusterProblem problemOfStandbys(const std::string& name, const ServiceSummary& service,
                                 WallTime since) {
  std::vector<NextStep> next;
  bool may_be_setting = false;
  for (const InstanceRow& row : service.instances)
    if (row.condition == Condition::kStopped)
      next.push_back(stepOf(Remedy::kStartStandby, fmt::format("{}/{}", name, row.index)));
    else if (row.index != service.replica_set->primaries.front())
      may_be_setting |= row.condition != Condition::kUnknown;
  next.push_back(stepOf(Remedy::kReadLogs, name));
  if (may_be_setting) {
    next.push_back(stepOf(Remedy::kApplyDegraded, name));
    next.push_back(stepOf(Remedy::kRollBackDegraded, name));
  }
  return {.kind = ProblemKind::kPrimary,
          .critical = true,
          .text = "no standby is ready, so nothing can take over, and synchronous commits wait",
          .service = name,
          .since = since,
          .next = std::move(next)};
}

}  // namespace

std::optional<ReplicaSetSummary> summarizeReplicaSet(const ClusterSnapshot& cluster,
                                                     const ServiceSummary& service, WallTime now) {
  if (std::ranges::none_of(service.instances, [](const InstanceRow& row) {
        return row.status != nullptr && row.status->member;
      }))
    return std::nullopt;
  std::vector<const protocol::InstanceStatus*> reports;
  WallTime changed{};
  bool may_have_unseen = false;
  for (const InstanceRow& row : service.instances) {
    const bool is_known = row.condition != Condition::kUnknown;
    reports.push_back(is_known ? row.status : nullptr);
    if (row.status != nullptr && row.status->member)
      changed = std::max(changed, row.status->member->since);
    may_have_unseen |=
        row.condition == Condition::kReady && !row.status->member;  // the key is being rolled out
    const auto host = cluster.hosts.find(HostName(std::string(row.host)));
    if (is_known || host == cluster.hosts.end()) continue;
    changed = std::max(changed, host->second->since);
    // Only the master has lost it, or its shim.
    may_have_unseen |= host->second->state != HostState::kDown &&
                       host->second->state != HostState::kSuspect &&
                       (row.status == nullptr || row.status->isPrimary());
  }
  ReplicaSetSummary replica_set{.backup = ops::backupOfReplicaSet(reports)};
  for (const size_t at : ops::findPrimaries(reports))
    replica_set.primaries.push_back(service.instances[at].index);
  const bool is_wrong =
      replica_set.primaries.empty() ? !may_have_unseen : replica_set.primaries.size() > 1;
  if (is_wrong && service.ready > 0 && now - changed >= kLongestElection)
    replica_set.wrong_since = changed;
  return replica_set;
}

ClusterProblems replicaSetProblemsOf(const ClusterSummary& summary, const ServiceName& name) {
  const ServiceSummary& service = summary.services.at(name);
  ClusterProblems found;
  if (!service.replica_set) return found;
  if (service.replica_set->wrong_since) return {problemOfRoles(name, *service.replica_set)};
  if (const auto since = aloneSince(*summary.snapshot, service);
      since && summary.now - *since >= kLongestRejoin)
    found.push_back(problemOfStandbys(name.str(), service, *since));
  if (service.view->desired.awaits_restore && service.desired > 0)
    found.push_back({.kind = ProblemKind::kData,
                     .critical = true,
                     .text = "has started empty, and gets no clients until it is restored",
                     .service = name.str(),
                     .next = ops::forEmptyReplicaSet(factsOf(summary, name))});
  for (const InstanceRow& row : service.instances) {
    if (row.condition != Condition::kReady || !row.status->hasLapsed()) continue;
    const protocol::MemberStatus& member = *row.status->member;
    found.push_back(
        {.kind = ProblemKind::kInstance,
         .text = fmt::format("fails its readiness check{}: {}",
                             member.is_primary ? "" : ", and may have stopped replicating",
                             member.lapse),
         .host = std::string(row.host),
         .service = name.str(),
         .index = row.index,
         .since = member.lapsed_at,
         .next = {stepOf(Remedy::kReadLogs, fmt::format("{}/{}", name, row.index))}});
    if (summary.now - member.lapsed_at < kLongestElection) found.back().alert.reset();
  }
  return found;
}

bool outliveTheirHost(const ClusterSummary& summary, const std::vector<std::string>& services) {
  std::set<ServiceName> covered;
  for (const std::string& one : services) {
    const ServiceName name(one);
    const ServiceSummary& service = summary.services.at(name);
    // A database with synchronous commits also needs a standby.
    if (service.ready * 2 <= service.desired && one != kMasterService && one != kConsulService)
      return false;
    if (!service.hasPrimary()) continue;
    covered.insert({name, ServiceName(kMasterService), ServiceName(kConsulService)});
    if (const Manifest* manifest = summary.snapshot->manifestOf(name))
      covered.insert(manifest->depends_on.begin(), manifest->depends_on.end());
  }
  return !covered.empty() && std::ranges::all_of(services, [&](const std::string& one) {
    return covered.contains(ServiceName(one));
  });
}

}  // namespace cctl::serve

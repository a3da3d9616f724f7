#include "serve/core/failover_problems.h"

#include <algorithm>

namespace cctl::serve {
namespace {

// Then the problem of that host stands for it.
bool hasHostProblem(const ClusterSnapshot& cluster, std::string_view name) {
  const auto host = cluster.hosts.find(HostName(std::string(name)));
  return host == cluster.hosts.end() || host->second->state != HostState::kUp ||
         host->second->figures.isDiskFull();
}

// A service without `failover` waits for its lost hosts anyway, and they have its spec.
bool awaitsItsHosts(const ClusterSummary& summary, const ServiceName& name) {
  const Manifest* manifest = summary.snapshot->manifestOf(name);
  return (manifest == nullptr || !manifest->failover) &&
         std::ranges::any_of(summary.services.at(name).instances, [](const InstanceRow& row) {
           return row.condition == Condition::kUnknown;
         });
}

}  // namespace

ClusterProblems failoverProblemsOf(const ClusterSummary& summary, const ServiceName& name) {
  using Kind = ops::FailoverObstacle::Kind;
  ClusterProblems problems;
  for (const ops::FailoverObstacle& one : *summary.snapshot->obstacles) {
    if (one.service != name.str()) continue;
    const auto add = [&](std::string_view what, NextStep next) {
      problems.push_back({.kind = ProblemKind::kFailover,
                          .text = fmt::format("{}: {}", what, one.why),
                          .host = one.host,
                          .service = one.service,
                          .since = one.since,
                          .next = {std::move(next)}});
    };
    constexpr std::string_view kNoSpec =
        "the leader cannot read its deployed spec, so it can neither fail over nor be repaired";
    if (one.kind == Kind::kMissingSpec && !awaitsItsHosts(summary, name))
      add(kNoSpec, stepOf(Remedy::kStoreSpec, name.str()));
    if (one.kind == Kind::kUnreadableSpec) add(kNoSpec, stepOf(Remedy::kInstallMasters));
    if (one.kind == Kind::kUnstaged && !hasHostProblem(*summary.snapshot, one.host))
      add("the leader cannot prepare this host for a failover", stepOf(Remedy::kSync));
  }
  return problems;
}

}  // namespace cctl::serve

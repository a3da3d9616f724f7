#include "ops/plan/recovery_budget.h"

#include <algorithm>

#include "model/core/node_set.h"

namespace cctl::ops {
namespace {

std::set<HostName> hostsThatServe(const Progress& progress, const RecoveryBudget& budget) {
  std::set<HostName> hosts = budget.proven_hosts;
  const std::set<InstanceId> failed = progress.failed();
  for (const auto& [id, running] : progress.results.started)
    if (!failed.contains(id)) hosts.insert(running.host);
  return hosts;
}

bool spansHosts(const Planned& part) { return hostsOf(part.intent.reachable()).size() > 1; }

}  // namespace

Limits limitsOfPart(std::span<const Planned> parts, size_t index) {
  const auto& [intent, snapshot, plan] = parts[index];
  Limits limits = intent.limits;
  if (!plan.is_recovery) return limits;
  limits.most_unreachable = SIZE_MAX;
  RecoveryBudget& budget = limits.recovery.emplace();
  for (const Placed& one : renewedBy(plan)) budget.renewed.insert(one.instance);
  for (const ObservedInstance& one : plan.kept_running)
    if (!budget.renewed.contains(one.id)) budget.proven_hosts.insert(one.host);
  for (const Endpoint& one : snapshot.published)
    if (intent.only_adds && plan.before->serving.contains(one.instance))
      budget.proven_hosts.insert(one.host);
  budget.may_fail_wholly = !spansHosts(parts[index]) && std::ranges::any_of(parts, spansHosts);
  return limits;
}

bool blamesProgram(size_t failed_hosts, size_t good_hosts) {
  return failed_hosts >= 2 && failed_hosts > good_hosts;
}

std::optional<Error> whyGivingUp(const Progress& progress, const RecoveryBudget& budget) {
  const std::vector<InstanceFailure>& failures = progress.results.failures;
  std::set<HostName> blamed;
  for (const InstanceFailure& one : failures)
    if (!one.unreachable && !progress.before.down.contains(one.id)) blamed.insert(one.host);
  const std::string first =
      std::ranges::min_element(failures, {}, &InstanceFailure::unreachable)->text();
  if (blamesProgram(blamed.size(), hostsThatServe(progress, budget).size()))
    return Error{Code::kFailed,
                 fmt::format("{}; the program has failed on {}", first, foldNames(blamed))};
  if (!budget.may_fail_wholly && !servesAnywhere(progress, budget) &&
      std::ranges::includes(progress.failed(), budget.renewed))
    return Error{Code::kFailed, first};
  return std::nullopt;
}

std::optional<Error> whyProcessIsBlamed(std::span<const Progress> parts, size_t index,
                                        const Limits& limits) {
  const std::vector<InstanceFailure>& failures = parts[index].results.failures;
  if (!limits.recovery || failures.empty() || failures.front().unreachable ||
      servesAnywhere(parts[index], *limits.recovery))
    return std::nullopt;
  const HostName& host = failures.front().host;
  bool is_host_good = false;
  for (const Progress& other : parts) {
    if (&other == &parts[index]) continue;
    if (std::ranges::count(other.results.failures, host, &InstanceFailure::host) > 0)
      return std::nullopt;
    is_host_good |= hostsThatServe(other, {}).contains(host);
  }
  if (!is_host_good && limits.is_rollback) return std::nullopt;
  return Error{Code::kFailed, failures.front().text()};
}

bool servesAnywhere(const Progress& progress, const RecoveryBudget& budget) {
  return !hostsThatServe(progress, budget).empty();
}

}  // namespace cctl::ops

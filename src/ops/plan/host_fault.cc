#include "ops/plan/host_fault.h"

#include <algorithm>

#include "model/core/node_set.h"
#include "ops/advice/remedies.h"
#include "ops/serving/serving.h"
#include "ops/state/open_change.h"

namespace cctl::ops {
namespace {

// `failed` are on one host.
Remedies adviseOnHost(const Planned& planned, const Snapshot& now, const Placement& failed,
                      bool is_recorded) {
  const HostName& host = failed.front().host;
  const Manifest& manifest = planned.intent.manifest();
  const ServiceFacts facts = factsOf(now, planned.intent.setting.inventory);
  Placement there;
  bool has_peer = false;
  bool peer_serves = false;
  bool serves = false;
  bool is_one_out = false;  // stopped, or on an unreachable host
  for (const Placed& one : placementOf(now.service, now.desired)) {
    const Standing standing = standingOf(now, one);
    is_one_out |= standing.isStopped() || !now.hosts.contains(one.host);
    if (standing.isStopped()) continue;
    if (one.host == host) there.push_back(one);
    has_peer |= one.host != host;
    (one.host == host ? serves : peer_serves) |= standing.hasClients();
  }
  if (there.empty()) return manifest.place.count && has_peer ? forBadSpareHost(host) : Remedies();
  // If nothing serves although an instance is out already, a second bad host is unlikely.
  const bool has_other_cause = serves || is_one_out;
  if (!has_peer || (!peer_serves && has_other_cause)) return {};
  // The same holds if the attempt has cost this instance too. A further one would cost the next.
  const auto served = [&](const Placed& one) {
    return planned.plan.before && planned.plan.before->serving.contains(one.instance);
  };
  if (!is_recorded && is_one_out && !serves && std::ranges::any_of(failed, served)) return {};
  // With a second instance stopped, the next attempt would take the last one that serves.
  if (!is_recorded && !serves && !stoppedIndexes(now.desired).empty() &&
      findServing(now).size() == 1)
    return {};
  // Its other instances may have taken the change.
  if (is_recorded) there = failed;
  Remedies steps;
  for (const Placed& one : there) {
    NextStep& step = steps.emplace_back(
        stopRemedy(facts, one.instance.index,
                   fmt::format("Take {} out until {} is repaired", one.instance, host)));
    if (!is_recorded) step.only_if = fmt::format("{} is at fault rather than the release", host);
  }
  return steps;
}

}  // namespace

Remedies adviseOnFailures(const Planned& planned, const Snapshot& now,
                          const std::vector<InstanceFailure>& failures, bool is_recorded) {
  constexpr size_t kMostRemedies = 4;
  std::map<HostName, Placement> by_host;
  for (const InstanceFailure& one : failures)
    if (!one.unreachable && !one.is_renewed && one.cause.code != Code::kCancelled)
      by_host[one.host].push_back({one.id, one.host});
  Remedies steps;
  if (planned.intent.isMove() || by_host.empty()) return steps;
  if (is_recorded || by_host.size() == 1)
    for (const auto& [host, failed] : by_host)
      steps.append_range(adviseOnHost(planned, now, failed, is_recorded));
  steps.resize(std::min(steps.size(), kMostRemedies));
  if (is_recorded && isPartlyRolledBack(now.desired)) {
    NextStep finish = finishRollbackRemedy(factsOf(now, planned.intent.setting.inventory));
    const bool lacks_room = std::ranges::all_of(
        failures, [](const InstanceFailure& one) { return one.cause.code == Code::kNoSpace; });
    std::vector<HostName> hosts;
    for (const auto& [host, failed] : by_host) hosts.push_back(host);
    finish.do_first = (lacks_room ? "make room on " : "repair ") + foldNames(hosts);
    steps.insert(steps.begin(), std::move(finish));
  }
  const bool blames_target = by_host.size() > 1 || findServing(now).empty() ||
                             hostsOf(planned.intent.instances).size() == 1;
  if (!is_recorded && planned.intent.isRollback() && blames_target)
    steps.append_range(forBadRollbackTarget(factsOf(now, planned.intent.setting.inventory),
                                            planned.intent.setting.version));
  // An instance that was stopped on a suspicion may have the only good host.
  if (const auto stopped = stoppedIndexes(now.desired);
      !is_recorded && !stopped.empty() && findServing(now).empty())
    steps.push_back(
        serviceStep("Try the stopped instance too", "start", {now.service, *stopped.begin()}));
  return steps;
}

}  // namespace cctl::ops

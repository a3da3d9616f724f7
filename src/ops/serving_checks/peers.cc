#include "ops/serving_checks/peers.h"

#include <algorithm>

#include "ops/core/observe.h"
#include "ops/state/supervision.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

constexpr Millis kAskPeersEvery{500};

// An undo must see the hosts also after an interrupt, so nothing cancels these questions.
Operation liveCopyOf(const Operation& operation) {
  Operation live = operation;
  live.answers = nullptr;
  live.cancel = nullptr;
  return live;
}

std::set<HostName> givenUpBy(const Execution& run, const Progress& progress) {
  std::set<HostName> hosts = progress.lostHosts();
  hosts.insert(run.limits.skipped.begin(), run.limits.skipped.end());
  hosts.insert(run.operation.deaf.begin(), run.operation.deaf.end());
  return hosts;
}

// Adds the reports of those of `hosts` that were not asked yet.
void addReports(Operation& operation, const std::set<HostName>& hosts, Snapshot& snapshot) {
  std::vector<HostName> unasked;
  for (const HostName& host : hosts)
    if (!snapshot.hosts.contains(host) && !snapshot.failed.contains(host) &&
        operation.inventory().findHost(host) != nullptr)
      unasked.push_back(host);
  operation.fleet.begin(unasked, Need::kShim);
  for (auto& [host, report] : probeHosts(operation.fleet, unasked, snapshot.service.str(), nullptr))
    if (report)
      snapshot.hosts[host].instances = std::move(report->instances);
    else
      snapshot.failed.emplace(host, report.error());
}

std::set<InstanceId> findReached(Operation& operation, const Snapshot& snapshot) {
  std::vector<Replica> unknown = replicasOf(snapshot);
  std::erase_if(unknown, [&](const Replica& one) {
    return one.serving != Serving::kUnknown || one.endpoint->ports.empty() ||
           snapshot.hosts.empty();
  });
  const auto replies =
      forEachOf<protocol::ReachReply>(operation.fleet, unknown, [&](const Replica& one) {
        protocol::ReachRequest request{one.endpoint->address, {}};
        for (const auto& [name, port] : one.endpoint->ports) request.ports.push_back(port);
        return askHost<protocol::ReachReply>(operation.fleet, snapshot.hosts.begin()->first,
                                             request);
      });
  std::set<InstanceId> reached;
  for (size_t i = 0; i < unknown.size(); ++i)
    if (replies[i] && !replies[i]->answering.empty()) reached.insert(unknown[i].id());
  return reached;
}

ObservedPeers askAllPeers(Operation& operation, Snapshot snapshot,
                          const std::set<HostName>& given_up) {
  std::set<HostName> hosts;
  for (const auto& [index, host] : snapshot.desired.placement) hosts.emplace(host);
  for (const Endpoint& one : snapshot.published) hosts.insert(one.host);
  for (const HostName& host : given_up) hosts.erase(host);
  addReports(operation, hosts, snapshot);
  std::set<InstanceId> serving = findServing(snapshot);
  serving.merge(findReached(operation, snapshot));
  return {std::move(snapshot), std::move(serving)};
}

// It may be withdrawn already, so its endpoint says nothing.
bool couldServe(const Snapshot& snapshot, const InstanceId& id) {
  return std::ranges::any_of(snapshot.generations(), [&](const ObservedInstance& one) {
    return one.id == id && one.turn() != StopTurn::kBroken;
  });
}

}  // namespace

Result<ObservedPeers> observePeers(const Execution& run, const Progress& progress) {
  Operation live = liveCopyOf(run.operation);
  CCTL_TRY(Snapshot snapshot, readService(live, run.service()));
  return askAllPeers(live, std::move(snapshot), givenUpBy(run, progress));
}

Result<std::optional<Shortfall>> askPeers(const Execution& run,
                                          const std::vector<InstanceId>& leaving, size_t keeps,
                                          const Progress& progress) {
  if (leaving.empty() || keeps == 0) return std::nullopt;
  Operation live = liveCopyOf(run.operation);
  const std::set<HostName> given_up = givenUpBy(run, progress);
  CCTL_TRY(Snapshot snapshot, readService(live, run.service()));
  std::set<HostName> few;
  for (const Endpoint& one : snapshot.published)
    if (few.size() < keeps && one.state == EndpointState::kReady && !given_up.contains(one.host) &&
        std::ranges::count(leaving, one.instance) == 0)
      few.insert(one.host);
  addReports(live, few, snapshot);
  if (countServing(snapshot, leaving) >= keeps) return std::nullopt;

  const ObservedPeers peers = askAllPeers(live, std::move(snapshot), given_up);
  Dip dip{{}, peers.serving};
  for (const InstanceId& id : leaving) {
    dip.left.erase(id);
    if (couldServe(peers.snapshot, id)) dip.stopped.push_back(id);
  }
  return findShortfall(peers.snapshot, run.manifest(), dip, keeps);
}

// Hosts that the command has skipped were down before.
bool awaitsFailover(const Execution& run, const Progress& progress) {
  const auto down = findKnownDown(run.operation.registers);
  return std::ranges::any_of(progress.published, [&](const Endpoint& one) {
    return down.contains(one.host) && std::ranges::count(run.limits.skipped, one.host) == 0;
  });
}

Result<void> requireMinServing(Operation& operation, const Planned& planned, Patience patience) {
  const auto& [intent, snapshot, plan] = planned;
  const Manifest& manifest = intent.manifest();
  const auto least = static_cast<size_t>(manifest.upgrade.min_serving);
  const auto stops_any = [](const Wave& wave) { return !takenDownBy(wave).empty(); };
  if (least == 0 || intent.allows_degraded || std::ranges::none_of(plan.waves, stops_any))
    return {};
  Operation live = liveCopyOf(operation);
  const std::set<HostName> skipped(intent.limits.skipped.begin(), intent.limits.skipped.end());
  const Timer end(operation.runtime(), manifest.health.start_timeout);
  for (std::string reported;;) {
    CCTL_TRY(Snapshot now, readService(live, intent.service()));
    const ObservedPeers peers = askAllPeers(live, std::move(now), skipped);
    const std::optional<Shortfall> shortfall = findShortfall(
        peers.snapshot, manifest, findDeepestDip(plan, peers.serving).value_or(Dip()), least);
    if (!shortfall) return {};
    if (!shortfall->may_end || end.passed())
      return fail(Code::kRefused,
                  "{0}: nothing was changed: {1}; see 'clusterctl status {0}', or accept that with "
                  "--allow-degraded",
                  intent.service(), shortfall->text);
    if (patience == Patience::kAssumes) {
      operation.warnOnce(intent.service().str(),
                         shortfall->text + "; the command waits, and then refuses");
      return {};
    }
    if (std::exchange(reported, shortfall->text) != shortfall->text)
      operation.events.phase("waiting: " + reported);
    CCTL_CHECK(operation.runtime().sleep(kAskPeersEvery, operation.cancel));
  }
}

}  // namespace cctl::ops

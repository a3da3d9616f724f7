#include "ops/serving_checks/peers.h"

#include <algorithm>

#include "ops/core/observe.h"
#include "ops/serving_checks/dependent_minimum.h"
#include "ops/state/supervision.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

constexpr Millis kAskPeersEvery{500};

// A copy of the operation that cannot be canceled, because an undo must see the hosts also after an
// interrupt.
Operation liveCopyOf(const Operation& operation) {
  Operation live = operation;
  live.answers = nullptr;
  live.cancel = nullptr;
  return live;
}

std::set<HostName> givenUpBy(const Execution& run, const Progress& progress) {
  std::set<HostName> hosts = progress.lostHosts();
  hosts.insert(run.skipped.begin(), run.skipped.end());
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

Result<protocol::ReachReply> tryToReach(Operation& operation, const HostName& witness,
                                        const Endpoint& endpoint) {
  protocol::ReachRequest request{endpoint.address, {}};
  for (const auto& [name, port] : endpoint.ports) request.ports.push_back(port);
  return askHost<protocol::ReachReply>(operation.fleet, witness, request);
}

std::set<InstanceId> findReached(Operation& operation, const Snapshot& snapshot) {
  std::vector<Replica> unknown = replicasOf(snapshot);
  std::erase_if(unknown, [&](const Replica& one) {
    return one.serving != Serving::kUnknown || one.endpoint->ports.empty() ||
           snapshot.hosts.empty();
  });
  const auto replies =
      forEachOf<protocol::ReachReply>(operation.fleet, unknown, [&](const Replica& one) {
        return tryToReach(operation, snapshot.hosts.begin()->first, *one.endpoint);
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

// Whether the instance counts as serving without a report from its host: another host can connect
// to it, or no host has answered, so that nothing speaks against its endpoint.
bool isPresumedServing(const ObservedPeers& peers, const InstanceId& id) {
  return peers.serving.contains(id) ||
         (peers.snapshot.hosts.empty() &&
          servingOf(peers.snapshot.endpointOf(id.index), nullptr) != Serving::kOut);
}

// Whether the instance's process could answer clients. Its endpoint is ignored, because it may be
// withdrawn already.
bool couldServe(const Snapshot& snapshot, const InstanceId& id) {
  return std::ranges::any_of(snapshot.generations(), [&](const ObservedInstance& one) {
    return one.id == id && one.turn() != StopTurn::kBroken;
  });
}

// Waits until the deepest dip leaves enough instances. `dip_of` computes that dip from the
// instances that serve at the moment.
Result<void> awaitEnoughServing(Operation& operation, const Manifest& manifest,
                                const std::vector<HostName>& skipped, Patience patience,
                                const std::function<Dip(const std::set<InstanceId>&)>& dip_of) {
  const Timer end(operation.runtime(), manifest.health.start_timeout);
  for (std::string reported;;) {
    CCTL_TRY(const ObservedPeers peers,
             observePeers(operation, manifest.service, {skipped.begin(), skipped.end()}));
    const Dip dip = dip_of(peers.serving);
    const auto shortfall =
        findShortfall(peers.snapshot, manifest, dip, leastServing(manifest, false));
    if (!shortfall) return {};
    if (!shortfall->may_end || end.passed())
      return checkMaySpare(peers.snapshot, manifest, dip, false, false);
    if (patience == Patience::kAssumes) {
      operation.warnOnce(manifest.service.str(),
                         shortfall->text + "; the command waits, and then refuses");
      return {};
    }
    if (std::exchange(reported, shortfall->text) != shortfall->text)
      operation.events.phase("waiting: " + reported);
    CCTL_CHECK(operation.runtime().sleep(kAskPeersEvery, operation.cancel));
  }
}

}  // namespace

std::map<Version, size_t> ObservedPeers::servingByVersion() const {
  std::map<Version, size_t> counts;
  for (const InstanceId& id : serving) ++counts[snapshot.endpointOf(id.index)->version];
  return counts;
}

std::vector<InstanceId> ObservedPeers::down() const {
  std::vector<InstanceId> found;
  for (const Placed& one : placementOf(snapshot.service, snapshot.desired))
    if (!serving.contains(one.instance) && standingOf(snapshot, one).isWanted())
      found.push_back(one.instance);
  return found;
}

Result<ObservedPeers> observePeers(const Execution& run, const Progress& progress) {
  return observePeers(run.operation, run.service(), givenUpBy(run, progress));
}

Result<ObservedPeers> observePeers(const Operation& operation, const ServiceName& service,
                                   const std::set<HostName>& given_up) {
  Operation live = liveCopyOf(operation);
  CCTL_TRY(Snapshot snapshot, readService(live, service));
  return askAllPeers(live, std::move(snapshot), given_up);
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
    if (couldServe(peers.snapshot, id) ||
        (run.operation.runtime().rules().keeps_unreachable_published &&
         isPresumedServing(peers, id)))
      dip.stopped.push_back(id);
  }
  return findShortfall(peers.snapshot, run.manifest(), dip, keeps, progress.failed());
}

bool mayStillServe(const Execution& run, const InstanceId& id, const Progress& progress) {
  if (!run.operation.runtime().rules().keeps_unreachable_published) return false;
  const auto endpoint = std::ranges::find(progress.published, id, &Endpoint::instance);
  if (endpoint == progress.published.end() || !progress.before.serving.contains(id) ||
      progress.results.stopped.contains(id) || progress.results.down.contains(id) ||
      findKnownDown(run.operation.registers).contains(endpoint->host))
    return false;
  std::set<HostName> witnesses = progress.proven_hosts;
  for (const HostName& host : run.operation.inventory().registry_hosts) witnesses.insert(host);
  for (const Endpoint& one : progress.published) witnesses.insert(one.host);
  for (const HostName& host : givenUpBy(run, progress)) witnesses.erase(host);
  witnesses.erase(endpoint->host);
  if (endpoint->ports.empty()) return true;
  for (const HostName& witness : witnesses)
    if (const auto reply = tryToReach(run.operation, witness, *endpoint))
      return !reply->answering.empty();
  return true;
}

// Hosts that the command has skipped do not count, because they were down before.
bool awaitsFailover(const Execution& run, const Progress& progress) {
  const auto down = findKnownDown(run.operation.registers);
  return std::ranges::any_of(progress.published, [&](const Endpoint& one) {
    return down.contains(one.host) && std::ranges::count(run.skipped, one.host) == 0;
  });
}

Result<void> requireMinServing(Operation& operation, const Planned& planned, Patience patience) {
  const Intent& intent = planned.intent;
  if (intent.allows_degraded) return {};
  const auto stops_any = [](const Wave& wave) { return !takenDownBy(wave).empty(); };
  if (intent.manifest().upgrade.min_serving > 0 &&
      std::ranges::any_of(planned.plan.waves, stops_any))
    CCTL_CHECK(awaitEnoughServing(operation, intent.manifest(), intent.skipped, patience,
                                  [&](const auto& serving) {
                                    return findDeepestDip(planned.plan, serving).value_or(Dip());
                                  }));
  CCTL_TRY(const std::vector<const Manifest*> dependents, findGuardedRestarts(operation, planned));
  for (const Manifest* manifest : dependents)
    CCTL_CHECK(awaitEnoughServing(
        operation, *manifest, intent.skipped, patience, [](const std::set<InstanceId>& serving) {
          return serving.empty()
                     ? Dip()
                     : dipOf({*serving.begin()}, serving, "for `on_change`, restarting");
        }));
  return {};
}

}  // namespace cctl::ops

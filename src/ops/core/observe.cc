#include "ops/core/observe.h"

#include <algorithm>

#include "ops/state/lock.h"
#include "ops/state/read_sets.h"

namespace cctl::ops {
namespace {

using AllEndpoints = std::map<ServiceName, ServiceEndpoints>;
using protocol::InstanceState;

constexpr Millis kRestartTakes{3'000};
constexpr Millis kAskAgain{100};
constexpr Millis kLongestLeaderHold{30'000};

bool isAnyRestarting(const AllEndpoints& all, const Statuses& statuses) {
  for (const auto& [host, instances] : statuses)
    for (const protocol::InstanceStatus& status : instances) {
      const bool ends = status.wanted && (status.state == InstanceState::kStopping ||
                                          status.state == InstanceState::kBackoff);
      const auto service = all.find(ServiceName(status.service));
      if ((!ends && status.state != InstanceState::kStarting) || service == all.end()) continue;
      for (const Endpoint& one : service->second.endpoints)
        if (one.instance.index == status.index && one.host == host &&
            (!ends || one.state == EndpointState::kReady) &&
            std::map<std::string, int>(one.ports.begin(), one.ports.end()) == status.ports)
          return true;
    }
  return false;
}

// Only the leader knows how long a flapping instance must stay withdrawn.
void addHost(const HostConnection& host, std::vector<protocol::InstanceStatus> instances,
             WallTime now, Snapshot& snapshot) {
  for (const protocol::InstanceStatus& status : instances) {
    const bool may_flap = host.hello.watched && status.restarts > 0 &&
                          now + host.ahead - status.since < kLongestLeaderHold;
    const Endpoint* published = may_flap ? snapshot.endpointOf(status.index) : nullptr;
    if (published != nullptr && published->state == EndpointState::kUnhealthy)
      snapshot.holds[{published->instance, host.name}] = kLongestLeaderHold;
  }
  snapshot.hosts[host.name] = {host.published_address, std::move(instances), now + host.ahead};
}

// What only a guest or a service with an open move needs from other registers.
Result<void> addRelatedRecords(Operation& operation, Snapshot& snapshot) {
  if (const std::string& owner = snapshot.desired.data_of; !owner.empty()) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, ServiceName(owner)));
    addOwnerOfData(desired, snapshot);
  }
  if (snapshot.desired.moving.empty()) return {};
  CCTL_TRY(snapshot.drained, readDrained(operation.registers));
  return {};
}

// A lock that cannot be understood counts as held.
Result<void> addLocks(Operation& operation, std::map<ServiceName, Snapshot>& all) {
  const std::string prefix = "lock/";
  CCTL_TRY(const std::vector<std::string> keys, operation.registers.list(prefix));
  for (const std::string& key : keys) {
    const auto service = parseServiceName(key.substr(prefix.size()));
    if (!service) continue;
    const auto lock = readLock(operation.registers, service->str());
    if (!lock && lock.error().code != Code::kCorrupt) return fail(lock.error());
    if (!lock) operation.warnOnce("", lock.error().message);
    if (!lock || *lock)
      all[*service].lock =
          lock && isLeftBehind(**lock, operation.identity) ? LockStatus::kStale : LockStatus::kLive;
  }
  return {};
}

}  // namespace

Result<Snapshot> observeService(Operation& operation, const ServiceName& service,
                                const std::optional<std::vector<HostName>>& hosts) {
  Snapshot snapshot;
  snapshot.service = service;
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(
                           operation.registers,
                           {.keys = {"desired/" + service.str(), "endpoints/" + service.str()}}));
  CCTL_TRY(snapshot.desired, readDesired(batch, service));
  CCTL_TRY(ServiceEndpoints published, readEndpoints(batch, service));
  snapshot.published = std::move(published.endpoints);
  snapshot.endpoints_revision = published.revision;
  CCTL_CHECK(addRelatedRecords(operation, snapshot));
  const std::vector<HostConnection*> connected = connectedOf(
      operation.fleet, hosts ? *hosts : hostsOf(placementOf(service, snapshot.desired)));
  auto reports = probeAll(operation, connected, service.str());
  for (const HostConnection* host : connected) {
    Result<HostReport>& report = reports.at(host->name);
    if (!report) {
      snapshot.failed.emplace(host->name, report.error());
      if (report.error().code == Code::kCancelled) snapshot.unasked.insert(host->name);
      continue;
    }
    addHost(*host, std::move(report->instances), operation.runtime().wall(), snapshot);
    if (report->status.disk_total > 0)
      snapshot.hosts.at(host->name).disk_free = report->status.disk_free;
  }
  return snapshot;
}

Result<void> checkAnswered(Operation& operation, const Snapshot& snapshot, const HostName& host) {
  if (snapshot.hosts.contains(host)) return {};
  if (snapshot.failed.contains(host)) return fail(snapshot.failed.at(host));
  CCTL_CHECK(operation.fleet.await(host));
  return fail(Code::kUnreachable, "{}: did not answer", host);
}

// The endpoints are read first: a command that starts or stops something afterwards raises their
// revision, so that nothing is written on the strength of this observation.
Result<ObservedCluster> observeCluster(Operation& operation,
                                       const std::vector<HostConnection*>& hosts) {
  CCTL_TRY(auto first, registry::RegisterSnapshot::take(
                           operation.registers, allEndpointRegisters(operation.inventory())));
  CCTL_TRY(AllEndpoints endpoints, readAllEndpoints(first));
  Statuses statuses = statusesOf(operation, hosts);
  const Timer end(operation.runtime(), kRestartTakes);
  while (isAnyRestarting(endpoints, statuses) && !end.passed() &&
         operation.runtime().sleep(kAskAgain, operation.cancel))
    statuses = statusesOf(operation, hosts);
  operation.reached("health");
  std::map<ServiceName, Snapshot> all;
  CCTL_TRY(auto whole, CommandSnapshot::read(operation, clusterRegisters(operation.inventory())));
  whole->takeStatus(statuses);
  CCTL_CHECK(addLocks(whole->operation(), all));
  CCTL_TRY(auto desired, readAllDesired(whole->operation().registers));
  for (auto& [service, one] : desired) all[service].desired = std::move(one);
  for (auto& [service, one] : endpoints) {
    all[service].endpoints_revision = one.revision;
    all[service].published = std::move(one.endpoints);
  }
  const std::vector<HostName> in_use = operation.fleet.inUse();
  std::set<HostName> asked(in_use.begin(), in_use.end());
  for (const HostConnection* host : hosts)
    if (operation.isCancelled() && !host->shim->failure()) asked.erase(host->name);
  for (auto& [service, snapshot] : all) {
    snapshot.service = service;
    for (const HostName& host : hostsOf(placementOf(service, snapshot.desired)))
      if (!asked.contains(host) && !statuses.contains(host) &&
          operation.inventory().findHost(host) != nullptr)
        snapshot.unasked.insert(host);
    CCTL_CHECK(addRelatedRecords(whole->operation(), snapshot));
    for (const HostConnection* host : hosts)
      if (const auto found = statuses.find(host->name); found != statuses.end())
        addHost(*host, ofService(found->second, service), operation.runtime().wall(), snapshot);
  }
  return ObservedCluster{std::move(all), std::move(whole)};
}

}  // namespace cctl::ops

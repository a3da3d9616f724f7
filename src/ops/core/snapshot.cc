#include "ops/core/snapshot.h"

#include <algorithm>

namespace cctl::ops {

std::optional<HostName> dataHostOf(const Desired& owner) {
  if (!owner.placement.contains(0)) return std::nullopt;
  return HostName(owner.placement.at(0));
}

void addOwnerOfData(const Desired& owner, Snapshot& guest) {
  guest.data_host = dataHostOf(owner);
  if (openKindOf(owner) == OpenKind::kRollback && !owner.application.value_or("").empty() &&
      owner.application == guest.desired.application)
    guest.owner_returns_to = owner.rolling_to;
}

bool isPlacedOn(const Desired& desired, int index, const HostName& host) {
  const auto placed = desired.placement.find(index);
  return placed != desired.placement.end() && placed->second == host.str();
}

std::set<HostName> recordedHosts(const Desired& desired, const std::vector<Endpoint>& published) {
  std::set<HostName> hosts(desired.left_on.begin(), desired.left_on.end());
  for (const auto& [index, host] : desired.placement) hosts.emplace(host);
  for (const Endpoint& endpoint : published) hosts.insert(endpoint.host);
  return hosts;
}

const protocol::InstanceStatus* findGeneration(
    const std::vector<protocol::InstanceStatus>& statuses, int index, int generation) {
  for (const protocol::InstanceStatus& status : statuses)
    if (status.index == index &&
        (generation == 0 ? status.current : status.generation == generation))
      return &status;
  return nullptr;
}

const protocol::InstanceStatus* Snapshot::current(const HostName& host, int index) const {
  const auto found = hosts.find(host);
  return found == hosts.end() ? nullptr : findGeneration(found->second.instances, index);
}

const Loss* Snapshot::lossOf(const Placed& placed) const {
  if (const auto down = lost.find(placed.host); down != lost.end()) return &down->second;
  const auto found = witnessed.lost.find(placed);
  return found == witnessed.lost.end() || hosts.contains(placed.host) ? nullptr : &found->second;
}

bool Snapshot::isReady(const HostName& host, int index) const {
  const auto found = hosts.find(host);
  return found != hosts.end() &&
         std::ranges::any_of(found->second.instances, [&](const auto& status) {
           return status.index == index && status.state == protocol::InstanceState::kReady;
         });
}

const Endpoint* Snapshot::endpointOf(int index) const {
  const auto found = std::ranges::find_if(
      published, [&](const Endpoint& one) { return one.instance.index == index; });
  return found == published.end() ? nullptr : &*found;
}

std::vector<ObservedInstance> Snapshot::generations() const {
  std::vector<ObservedInstance> all;
  for (const auto& [host, state] : hosts)
    for (const protocol::InstanceStatus& status : state.instances)
      all.push_back(observedFrom(host, status));
  return all;
}

Endpoint Snapshot::endpointFor(const HostName& host, const protocol::InstanceStatus& status) const {
  return readyEndpoint({{service, status.index}, host},
                       status.bound_address.empty() ? hosts.at(host).address : status.bound_address,
                       Version(status.version), status.ports,
                       status.member ? status.member->probe : "");
}

Endpoint readyEndpoint(const Placed& where, const std::string& address, const Version& version,
                       const std::map<std::string, int>& ports, const std::string& primary_probe) {
  return {where.instance,        where.host,   address, {ports.begin(), ports.end()}, version,
          EndpointState::kReady, primary_probe};
}

void putEndpoints(const std::vector<Endpoint>& fresh, std::vector<Endpoint>& endpoints) {
  std::set<InstanceId> replaced;
  for (const Endpoint& one : fresh) replaced.insert(one.instance);
  std::erase_if(endpoints, [&](const Endpoint& old) { return replaced.contains(old.instance); });
  endpoints.insert(endpoints.end(), fresh.begin(), fresh.end());
}

ObservedInstance observedFrom(const HostName& host, const protocol::InstanceStatus& status) {
  ObservedInstance observed;
  observed.id = {ServiceName(status.service), status.index};
  observed.host = host;
  observed.generation = status.generation;
  observed.version = Version(status.version);
  using State = protocol::InstanceState;
  observed.ready = status.state == State::kReady;
  observed.running = observed.ready || status.state == State::kStarting ||
                     status.state == State::kUnhealthy || status.state == State::kStopping;
  observed.current = status.current;
  observed.wanted = status.wanted;
  observed.ports = status.ports;
  observed.restarts = status.restarts;
  observed.stateful = status.stateful;
  observed.is_guest = !status.data_of.empty();
  observed.job = status.job.has_value();
  observed.has_data = status.has_data;
  observed.saves_at_stop = status.saves_at_stop;
  observed.job_runs = status.job && status.job->running_since;
  observed.bound_address = status.bound_address;
  if (status.member) observed.primary_probe = status.member->probe;
  observed.is_primary = status.isPrimary();
  observed.has_lapsed = status.hasLapsed();
  observed.is_impaired = status.isImpaired();
  observed.runs = status.runs;
  observed.finishes_run = status.finishes_run;
  return observed;
}

std::optional<Held> heldBy(const protocol::InstanceStatus& status) {
  std::string by = status.stopped_by;
  if (by.empty()) return std::nullopt;
  return Held{std::move(by), status.since};
}

bool isStartedByHand(const protocol::InstanceStatus& status) {
  return status.current && status.wanted && status.state != protocol::InstanceState::kStopped;
}

bool belongsPublished(const Desired& desired, const protocol::InstanceStatus& status) {
  return desired.rolling_to.empty() && !desired.spec_digest.empty() && status.current &&
         !status.job && status.wanted && status.version == desired.version &&
         status.state == protocol::InstanceState::kReady;
}

}  // namespace cctl::ops

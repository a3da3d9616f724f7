#include "ops/serving_checks/stranded_clients.h"

#include <algorithm>

#include "ops/core/contacts.h"
#include "ops/core/probe.h"
#include "ops/rendering/deployed.h"
#include "ops/state/operator_state.h"
#include "protocol/watch.h"

namespace cctl::ops {
namespace {

bool losesEveryAddress(const Planned& planned) {
  const EndpointStages stages = predictEndpoints(planned);
  if (stages.empty() || stages.back().empty()) return false;
  bool has_address = false;
  for (const Endpoint& old : planned.snapshot.published) {
    if (old.state != EndpointState::kReady || old.ports.empty()) continue;
    has_address = true;
    const auto stays = [&](const Endpoint& next) {
      return next.address == old.address && std::ranges::any_of(old.ports, [&](const auto& port) {
               return std::ranges::count(next.ports, port) > 0;
             });
    };
    if (std::ranges::any_of(stages.back(), stays)) return false;
  }
  return has_address;
}

// The hosts that the command cannot reach, and that no leader has given the current endpoints.
std::set<HostName> findCutOffHosts(Operation& operation, const ServiceName& service) {
  HostErrors errors;
  connectedOf(operation.fleet, operation.fleet.inUse(), errors);
  std::set<HostName> hosts;
  for (const auto& [host, error] : errors)
    if (error.code == Code::kUnreachable) hosts.insert(host);
  if (!hosts.empty())
    for (const HostName& host : hostsServedByLeader(operation, service)) hosts.erase(host);
  return hosts;
}

bool isAlive(Operation& operation, const Planned& planned, const Placed& client) {
  constexpr size_t kMostWitnesses = 3;
  const Host& host = operation.inventory().hosts.at(client.host);
  protocol::WitnessRequest request{host.publishedAddress().value_or(""),
                                   host.ssh.port.value_or(22)};
  const auto published = readEndpoints(operation.registers, client.instance.service);
  for (const Endpoint& one : published.value_or(ServiceEndpoints()).endpoints)
    if (one.host == client.host) request.address = one.address;
  std::vector<HostName> witnesses = planned.intent.hosts;
  witnesses.resize(request.address.empty() ? 0 : std::min(witnesses.size(), kMostWitnesses));
  const auto replies =
      forEachOf<protocol::WitnessReply>(operation.fleet, witnesses, [&](const HostName& witness) {
        return askHost<protocol::WitnessReply>(operation.fleet, witness, request, operation.cancel);
      });
  return std::ranges::any_of(replies, [](const auto& reply) {
    return reply && reply->result != protocol::WitnessResult::kSilent;
  });
}

}  // namespace

Result<Placement> findStrandedClients(Operation& operation, const Planned& planned) {
  const ServiceName& service = planned.intent.service();
  Placement stranded;
  if (directDependants(operation.inventory().services, service).empty() ||
      !losesEveryAddress(planned))
    return stranded;
  const std::set<HostName> cut_off = findCutOffHosts(operation, service);
  if (cut_off.empty()) return stranded;
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  std::map<HostName, bool> is_alive;
  for (const ServiceName& name : directDependants(*services, service)) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, name));
    for (const Placed& one : placementOf(name, desired)) {
      if (!cut_off.contains(one.host) || isStopped(desired, one.instance.index)) continue;
      if (!is_alive.contains(one.host)) is_alive[one.host] = isAlive(operation, planned, one);
      if (is_alive.at(one.host)) stranded.push_back(one);
    }
  }
  return stranded;
}

}  // namespace cctl::ops

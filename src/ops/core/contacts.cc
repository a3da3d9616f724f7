#include "ops/core/contacts.h"

#include "base/digest.h"
#include "model/parse/flatten.h"
#include "protocol/watch.h"

namespace cctl::ops {
namespace {

constexpr Millis kAnswerTravels{500};

Result<std::vector<HostName>> askLeader(Operation& operation, protocol::LeaderQuestion question,
                                        const std::vector<ServiceName>& services, bool pushes) {
  question.cluster_digest = clusterDigest(operation.inventory());
  for (const ServiceName& service : services) {
    question.services.push_back(service.str());
    if (!pushes) continue;
    CCTL_TRY(const ServiceEndpoints current, readEndpoints(operation.registers, service));
    question.revisions[service.str()] = current.revision;
  }
  CCTL_TRY(const auto answer, sendToLeader(operation, question));
  if (answer.declined || answer.revisions != question.revisions)
    return fail(Code::kRefused, "the leader does not vouch for the other hosts");
  std::vector<HostName> hosts;
  for (const auto* names :
       {&answer.involved, &answer.lacking, &answer.failed_views, &answer.outdated})
    for (const std::string& name : *names) hosts.emplace_back(name);
  return hosts;
}

std::vector<HostName> addContacts(Operation& operation, const protocol::LeaderQuestion& question,
                                  const std::vector<ServiceName>& services, bool pushes) {
  if (reliesOnLeader(operation.fleet))
    operation.fleet.begin(
        askLeader(operation, question, services, pushes).value_or(allHosts(operation.inventory())),
        Need::kShim);
  return operation.fleet.inUse();
}

}  // namespace

Result<protocol::LeaderAnswer> sendToLeader(Operation& operation, protocol::LeaderQuestion question,
                                            const CancelToken* cancel) {
  CCTL_TRY(const HostConnection* relay,
           operation.fleet.await(operation.fleet.awaitFirst(operation.inventory().registry_hosts)));
  if (!relay->hello.watched) return fail(Code::kNotFound, "no master runs");
  question.id = randomHex(8);
  return relay->shim->call<protocol::LeaderAnswer>(
      question, Deadline::in(protocol::kLeaderAnswersWithin + kAnswerTravels), cancel);
}

void connectForChange(Operation& operation, const std::vector<ServiceName>& services, Need need) {
  HostPool& pool = operation.fleet;
  const bool is_first = pool.beginOnDemand(need);
  pool.begin(operation.inventory().registry_hosts, need);
  pool.begin(addContacts(operation, {.checks_settings = is_first}, services, false), need);
}

std::vector<HostName> connectForStatus(Operation& operation,
                                       const std::vector<ServiceName>& services) {
  operation.fleet.beginOnDemand(Need::kShim);
  operation.fleet.begin(operation.inventory().registry_hosts, Need::kShim);
  return addContacts(operation, {}, services, false);
}

std::vector<HostName> hostsToPush(Operation& operation, const std::vector<ServiceName>& services) {
  return addContacts(operation, {}, services, true);
}

std::set<HostName> hostsServedByLeader(Operation& operation, const ServiceName& service) {
  const std::vector<HostName> all = allHosts(operation.inventory());
  std::set<HostName> hosts(all.begin(), all.end());
  for (const HostName& host : askLeader(operation, {}, {service}, true).value_or(all))
    hosts.erase(host);
  return hosts;
}

std::set<HostName> viewHostsToCheck(Operation& operation, const ServiceName& service) {
  std::set<HostName> showing = operation.inventory().hostsWithViews(&service);
  if (showing.empty() || inUseAmong(operation.fleet, showing).size() == showing.size())
    return showing;
  hostsToPush(operation, {service});
  const std::vector<HostName> own = inUseAmong(operation.fleet, showing);
  return {own.begin(), own.end()};
}

std::vector<HostName> inUseAmong(const HostPool& pool, const std::set<HostName>& hosts) {
  std::vector<HostName> used = pool.inUse();
  std::erase_if(used, [&](const HostName& host) { return !hosts.contains(host); });
  return used;
}

bool reliesOnLeader(const HostPool& pool) {
  return pool.inUse().size() < pool.inventory().host_order.size();
}

std::string clusterDigest(const Inventory& inventory) {
  return sha256Hex(writeYaml(inventory.source));
}

}  // namespace cctl::ops

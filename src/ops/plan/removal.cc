#include "ops/plan/removal.h"

namespace cctl::ops {

std::vector<HostName> hostsWithInstances(const Inventory& inventory, const Snapshot& snapshot) {
  std::set<HostName> hosts;
  for (const auto& [index, host] : snapshot.desired.placement) hosts.insert(HostName(host));
  for (const std::string& host : snapshot.desired.left_on) hosts.insert(HostName(host));
  for (const Endpoint& endpoint : snapshot.published) hosts.insert(endpoint.host);
  std::erase_if(hosts, [&](const HostName& host) { return inventory.findHost(host) == nullptr; });
  return {hosts.begin(), hosts.end()};
}

Plan planRemoval(const Snapshot& snapshot, Millis drain) {
  WithdrawStep withdraw;
  ForgetStep forget;
  std::set<Placed> seen;
  for (const Endpoint& endpoint : snapshot.published) withdraw.items.push_back(endpoint.instance);
  for (const ObservedInstance& one : snapshot.generations())
    if (seen.insert({one.id, one.host}).second)
      forget.items.push_back({one.id, one.host, one.generation, one.running});
  Plan plan;
  if (withdraw.items.empty() && forget.items.empty()) return plan;
  Wave wave;
  wave.title = "remove all of it";
  if (!withdraw.items.empty()) wave.steps = {withdraw, DrainStep{forget.items, drain}};
  if (!forget.items.empty()) wave.steps.emplace_back(forget);
  plan.waves.push_back(std::move(wave));
  return plan;
}

std::set<ServiceName> servicesPublishedOn(const std::map<ServiceName, ServiceEndpoints>& all,
                                          const std::set<HostName>& hosts) {
  std::set<ServiceName> services;
  for (const auto& [service, published] : all)
    for (const Endpoint& endpoint : published.endpoints)
      if (hosts.contains(endpoint.host)) services.insert(service);
  return services;
}

}  // namespace cctl::ops

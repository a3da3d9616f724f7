#include "ops/engine/publisher.h"

#include <algorithm>

#include "ops/core/host_settings.h"
#include "ops/core/name_push.h"
#include "ops/engine/drain_connections.h"
#include "ops/plan/snapshot.h"

namespace cctl::ops {

const CancelToken* interruptFromNow(const Operation& operation) {
  return operation.cancel && operation.cancel->cancelled() ? nullptr : operation.cancel;
}

Result<ServiceEndpoints> Publisher::write(const std::function<void(std::vector<Endpoint>&)>& edit) {
  ServiceEndpoints before;
  CCTL_CHECK(effects_.changeEndpoints([&](std::vector<Endpoint>& all) {
    before.endpoints = all;
    edit(all);
  }));
  return before;
}

Result<void> Publisher::change(const std::function<void(std::vector<Endpoint>&)>& edit, Why why) {
  CCTL_TRY(const ServiceEndpoints before, write(edit));
  return announce(why, &before);
}

Result<void> Publisher::publish(const std::vector<Endpoint>& endpoints, Why why) {
  if (endpoints.empty()) return {};
  return change([&](std::vector<Endpoint>& all) { putEndpoints(endpoints, all); }, why);
}

Result<void> Publisher::withdrawAndDrain(const Selector& leaves, const Upgrade& upgrade) {
  CCTL_TRY(const ServiceEndpoints before,
           write([&](std::vector<Endpoint>& all) { std::erase_if(all, leaves); }));
  CCTL_CHECK(announce(Why::kChanged, &before));
  awaitViews(effects_.operation(), effects_.service());
  std::vector<OldGeneration> items;
  for (const Endpoint& one : before.endpoints)
    if (leaves(one)) items.push_back({one.instance, one.host});
  return drainConnections(effects_.operation(), items, {upgrade.min_drain, upgrade.drain}, nullptr);
}

Result<void> Publisher::announce(Why why, const ServiceEndpoints* before) {
  Operation& operation = effects_.operation();
  const CancelToken* cancel = interruptFromNow(operation);
  operation.reached("names");
  std::vector<HostName> hosts = allHosts(operation.inventory());
  std::erase_if(hosts, [&](const HostName& host) { return operation.deaf.contains(host); });
  CCTL_TRY(const HostErrors missed, pushNames(operation, effects_.service(), hosts, before));
  // A host that reports an error, such as a full disk, has still notified its clients.
  for (const auto& [host, error] : missed)
    if (error.code == Code::kUnreachable || error.code == Code::kTimeout)
      operation.deaf.insert(host);
  operation.reached("dependants");
  return hook_(operation, effects_.service(), why, cancel);
}

}  // namespace cctl::ops

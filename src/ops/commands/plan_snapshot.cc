#include "ops/commands/plan_snapshot.h"

#include "model/place/placement.h"
#include "ops/checkout/checkout.h"
#include "ops/core/contacts.h"
#include "ops/core/snapshot.h"
#include "ops/state/read_sets.h"
#include "ops/state/secret_record.h"

namespace cctl::ops {

Result<PlanSnapshot> takePlanSnapshot(Operation& operation,
                                      const std::optional<ServiceName>& only) {
  const Inventory& inventory = operation.inventory();
  std::set<ServiceName> services;
  registry::ReadSet wanted = clusterRegisters(inventory);
  for (const auto& [service, manifest] : inventory.services) {
    if (only && *only != service && *only != inventory.applicationOf(service)) continue;
    if (manifest.is_stand_in || manifest.team != operation.team) continue;
    services.insert(service);
    addRegisters(wanted, serviceRegisters(inventory, service));
    wanted.keys.insert({"lock/" + service.str(), "retired/" + service.str()});
  }
  PlanSnapshot snapshot;
  CCTL_TRY(snapshot.registers, CommandSnapshot::read(operation, wanted));
  Operation& first = snapshot.registers->operation();

  registry::ReadSet releases;
  std::set<HostName> hosts;
  for (const ServiceName& service : services) {
    CCTL_TRY(const Desired desired, readDesired(first.registers, service));
    if (desired.version.empty()) continue;
    releases.keys.insert(releaseKey(service, Version(desired.version)));
    hosts.merge(recordedHosts(desired, {}));
    hosts.merge(readSecretHosts(first.registers, service)
                    .value_or(std::nullopt)
                    .value_or(std::set<HostName>()));
    for (const HostName& host : eligibleHosts(inventory, inventory.services.at(service)))
      hosts.insert(host);
  }
  CCTL_TRY(snapshot.whole, CommandSnapshot::read(first, releases));
  if (hosts.empty()) return snapshot;
  connectForChange(operation, {services.begin(), services.end()}, Need::kPlaced);
  const auto observe = [&] {
    snapshot.whole->askStatus(inUseAmong(operation.fleet, hosts), services);
    snapshot.whole->askRenderings(services);
  };
  runTogether(operation, {observe, [&] { prefetchDigestKey(first); }});
  return snapshot;
}

}  // namespace cctl::ops

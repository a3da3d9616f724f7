#include "sim/ops/installed_masters.h"

#include "ops/masters/authorized_keys.h"
#include "ops/masters/bundle_push.h"

namespace cctl::opsim {
namespace {

Result<void> supplyBundle(ops::Operation& operation) {
  const Inventory& inventory = operation.inventory();
  ops::MasterKeys keys;
  for (const HostName& host : inventory.registry_hosts) keys[host] = "ssh-ed25519 AAAA";
  operation.fleet.begin(inventory.host_order, ops::Need::kShim);
  ops::MasterRoutes routes;
  for (const ops::HostConnection* host : ops::connectedOf(operation.fleet, inventory.host_order))
    routes[host->name].stamp = ops::routeStamp(inventory.hosts.at(host->name), *host, keys);
  CCTL_TRY(const ops::Bundle bundle, ops::makeBundle(inventory, routes));
  for (ops::HostConnection* host : ops::connectedOf(operation.fleet, inventory.registry_hosts))
    CCTL_CHECK(ops::storeBundle(*host, bundle, operation.caller(0)));
  return ops::replaceMasterRecord(operation.registers, {}, {keys, ops::bundleDigest(bundle)});
}

}  // namespace

void installBundle(World& world) {
  mustRun(world, {"serve --install", [](ops::Operation& operation) {
                    const Result<void> done = supplyBundle(operation);
                    return done ? Report() : Report{Verdict::kFailed, done.error()};
                  }});
}

}  // namespace cctl::opsim

#include "sim/cluster/installed_bundle.h"

#include <nlohmann/json.hpp>

#include "model/config/master_service.h"
#include "ops/masters/authorized_keys.h"
#include "ops/masters/bundle_push.h"
#include "sim/ops/scenarios.h"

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

std::shared_ptr<const Inventory> loadInstalledBundle(Cluster& cluster, const std::string& master) {
  static std::map<std::string, std::shared_ptr<const Inventory>> loaded;
  const std::string digest = Json::parse(cluster.world.read("masters").value.text).at("bundle");
  for (const auto& [name, host] : cluster.world.hosts) {
    const auto stored = host.secrets.find({kMasterService, digest});
    if (stored == host.secrets.end() || (!master.empty() && !cluster.talks(master, host))) continue;
    if (loaded.contains(digest)) return loaded.at(digest);
    const ops::Bundle& bundle = stored->second.values;
    if (ops::routesOf(bundle).value().size() < cluster.world.hosts.size()) {
      cluster.reportOnce("bundle", "the masters have lost the route to a host");
      return nullptr;
    }
    return loaded[digest] = std::make_shared<Inventory>(ops::inventoryOfBundle(bundle).value());
  }
  return nullptr;
}

}  // namespace cctl::opsim

#include "sim/cluster/installed_bundle.h"

#include <nlohmann/json.hpp>

#include "model/config/master_service.h"
#include "ops/masters/bundle_push.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {

std::shared_ptr<const Inventory> loadInstalledBundle(Cluster& cluster, const std::string& master) {
  static std::map<std::string, std::shared_ptr<const Inventory>> common;
  auto& loaded = cluster.setup.is_old ? cluster.master_inventories : common;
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
    const auto inventory = std::make_shared<Inventory>(ops::inventoryOfBundle(bundle).value());
    if (cluster.master_store) inventory->releases = cluster.master_store->path();
    return loaded[digest] = inventory;
  }
  return nullptr;
}

}  // namespace cctl::opsim

#include "ops/state/read_sets.h"

#include "model/config/master_service.h"
#include "ops/state/superseded.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

registry::ReadSet registersOfEachService(const Inventory& inventory, const std::string& prefix) {
  registry::ReadSet set{.keys = {prefix + kMasterService}, .prefixes = {prefix}};
  for (const auto& [service, manifest] : inventory.services)
    set.keys.insert(prefix + service.str());
  return set;
}

}  // namespace

void addRegisters(registry::ReadSet& set, const registry::ReadSet& more) {
  set.keys.insert(more.keys.begin(), more.keys.end());
  set.prefixes.insert(more.prefixes.begin(), more.prefixes.end());
  set.to_write.insert(more.to_write.begin(), more.to_write.end());
}

registry::ReadSet registersOfServices(const std::vector<std::string>& prefixes,
                                      const std::vector<ServiceName>& services) {
  registry::ReadSet set;
  for (const std::string& prefix : prefixes)
    for (const ServiceName& service : services) set.keys.insert(prefix + service.str());
  return set;
}

registry::ReadSet allDesiredRegisters(const Inventory& inventory) {
  return registersOfEachService(inventory, "desired/");
}

registry::ReadSet allEndpointRegisters(const Inventory& inventory) {
  registry::ReadSet set = registersOfEachService(inventory, "endpoints/");
  set.prefixes.insert("retired/");
  return set;
}

registry::ReadSet clusterRegisters(const Inventory& inventory) {
  registry::ReadSet set{
      .keys = {"masters", kLeaderKey, "failover", kObstaclesKey, "ingress", supersededKey({})},
      .prefixes = {"lock/", "host/", "down/"}};
  addRegisters(set, allDesiredRegisters(inventory));
  addRegisters(set, allEndpointRegisters(inventory));
  return set;
}

registry::ReadSet serviceRegisters(const Inventory& inventory, const ServiceName& service) {
  registry::ReadSet set{.keys = {std::string("desired/") + kMasterService, supersededKey({}),
                                 supersededKey(service), "masters", "ingress"},
                        .prefixes = {"host/"}};
  for (const char* prefix : {"desired/", "endpoints/", "secrets/", "hooks/"})
    set.keys.insert(prefix + service.str());
  for (const ServiceName& process : inventory.processesOf(inventory.applicationOf(service)))
    set.keys.insert("desired/" + process.str());
  if (const Manifest* manifest = inventory.findService(service))
    for (const ServiceName& needed : manifest->depends_on)
      set.keys.insert({"desired/" + needed.str(), "endpoints/" + needed.str()});
  return set;
}

}  // namespace cctl::ops

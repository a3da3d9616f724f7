#include "ops/rendering/stand_ins.h"

#include "model/config/master_service.h"
#include "ops/artifacts/specs.h"

namespace cctl::ops {

Inventory withDeployedStandIns(Operation& operation) {
  Inventory inventory = operation.inventory();
  inventory.is_partial = true;
  operation.fleet.beginOnDemand(Need::kShim);
  operation.fleet.begin(inventory.registry_hosts, Need::kShim);
  const auto all = readAllDesired(operation.registers);
  if (!all) return inventory;  // the command reports that, or needs no quorum
  std::map<ServiceName, std::set<ServiceName>> processes;
  for (const auto& [service, desired] : *all) {
    if (desired.spec_digest.empty() || inventory.hasService(service) ||
        isMasterService(inventory, service))
      continue;
    Result<Spec> spec =
        fetchSpec(operation, service, desired.spec_digest, hostsToAsk(inventory, desired));
    if (!spec) {
      operation.events.warning(service.str(),
                               "its deployed manifest is unknown: " + spec.error().message);
      continue;
    }
    inventory.templates.merge(spec->templates);
    inventory.services.emplace(service, std::move(spec->manifest));
    if (const std::string application = desired.application.value_or(""); !application.empty())
      processes[ServiceName(application)].insert(service);
  }
  for (const auto& [application, own] : processes)
    if (!inventory.hasService(application))
      inventory.applications[application].processes = startOrder(inventory.services, own);
  return inventory;
}

}  // namespace cctl::ops

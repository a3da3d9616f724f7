#include "ops/serving_checks/dependent_minimum.h"

#include <algorithm>

#include "ops/core/observe.h"
#include "ops/plan/dependent_plan.h"
#include "ops/rendering/deployed.h"
#include "ops/rendering/renderings.h"

namespace cctl::ops {
namespace {

std::vector<const Manifest*> restartingWithMinimum(const ServiceMap& services,
                                                   const ServiceName& of) {
  std::vector<const Manifest*> found;
  for (const ServiceName& name : directDependants(services, of))
    if (const Manifest& manifest = services.at(name);
        manifest.upgrade.min_serving > 0 && actionFor(manifest, of) == OnChange::kRestart)
      found.push_back(&manifest);
  return found;
}

}  // namespace

bool guardsServing(const Inventory& inventory, const Manifest& manifest) {
  return manifest.upgrade.min_serving > 0 ||
         !restartingWithMinimum(inventory.services, manifest.service).empty();
}

Result<std::vector<const Manifest*>> findGuardedRestarts(Operation& operation,
                                                         const Planned& planned) {
  const ServiceName& service = planned.intent.service();
  std::vector<const Manifest*> restarting;
  if (planned.plan.empty() || planned.plan.before.value_or(ServiceState()).serving.empty())
    return restarting;
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(operation));
  for (const Manifest* manifest : restartingWithMinimum(*services, service)) {
    if (restartsByDefault(*manifest, service) &&
        (planned.intent.isRollback() || !planned.intent.isRollout()))
      continue;
    CCTL_TRY(const Snapshot snapshot, readService(operation, manifest->service));
    CCTL_TRY(const auto counts, countChanges(operation, *manifest, followersOf(snapshot), service,
                                             predictEndpoints(planned)));
    if (std::ranges::any_of(counts, [](const auto& count) { return count.value_or(0) > 0; }))
      restarting.push_back(manifest);
  }
  return restarting;
}

}  // namespace cctl::ops

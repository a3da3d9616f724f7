#include "ops/rendering/as_written.h"

#include <algorithm>
#include <vector>

#include "ops/checkout/settings_marks.h"
#include "ops/plan/targets.h"
#include "ops/secrets/value_keepers.h"

namespace cctl::ops {

Result<bool> runsAsWritten(Operation& operation, const Inventory& inventory,
                           const Manifest& manifest, const std::optional<HostName>& host) {
  CCTL_TRY(const Desired desired, readDesired(operation.registers, manifest.service));
  if (desired.spec_digest.empty()) return true;
  const RolloutTarget target = deployedTarget(desired);
  if (!hasSettingsOf(inventory, manifest, target)) return false;
  const std::vector<VariableSet> own = usedVariables(inventory, manifest);
  if (own.empty()) return true;
  const std::vector<HostName> hosts =
      host ? std::vector{*host} : hostsOf(placementOf(manifest.service, desired));
  CCTL_TRY(const RolloutValues deployed,
           valuesOnHosts(operation,
                         {.inventory = &inventory, .manifest = &manifest, .values = target.values},
                         hosts));
  return std::ranges::all_of(hosts, [&](const HostName& one) {
    const VariableSet* now = variablesOf(own, one);
    const VariableSet* then = variablesOf(deployed.variables, one);
    return now != nullptr && (then == nullptr || now->facts == then->facts);
  });
}

}  // namespace cctl::ops

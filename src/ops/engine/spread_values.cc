#include "ops/engine/spread_values.h"

#include <utility>

#include "ops/effects/name_push.h"
#include "ops/engine/executor.h"
#include "ops/rendering/deployed.h"

namespace cctl::ops {

std::set<ServiceName> servicesInPreferringLinks(const ServiceMap& deployed,
                                                const std::set<ServiceName>& clients) {
  std::set<ServiceName> services;
  for (const ServiceName& client : clients)
    if (const auto manifest = deployed.find(client); manifest != deployed.end())
      for (const ServiceLink& link : manifest->second.links)
        if (!link.prefer.empty()) services.insert({client, link.target});
  return services;
}

Result<void> repairSpreadValues(Operation& operation, const ServiceMap& deployed,
                                const std::set<ServiceName>& services,
                                const std::vector<HostName>& hosts) {
  bool has_changed = false;
  for (const ServiceName& service : services) {
    const auto manifest = deployed.find(service);
    if (manifest == deployed.end() || manifest->second.place.spread.empty()) continue;
    SwapStep swap;
    CCTL_TRY(swap.list, readEndpoints(operation.registers, service));
    for (Endpoint& one : swap.list.endpoints) {
      const std::string value =
          labelOf(operation.inventory(), one.host, manifest->second.place.spread);
      if (!value.empty() && std::exchange(one.spread, value) != value)
        swap.items.push_back(one.instance);
    }
    if (swap.items.empty()) continue;
    const Execution run(operation, Unfenced::kHealthOnly,
                        plainSetting(operation, deployed, service));
    const Progress progress = execute(run, planOf({std::move(swap)}));
    if (progress.error) return fail(*progress.error);
    has_changed |= progress.results.has_swapped;
  }
  if (has_changed) CCTL_CHECK(pushMissingNames(operation, hosts));
  return {};
}

}  // namespace cctl::ops

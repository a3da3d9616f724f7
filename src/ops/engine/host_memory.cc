#include "ops/engine/host_memory.h"

#include <algorithm>

#include "ops/core/probe.h"
#include "ops/engine/deployed.h"

namespace cctl::ops {

MemoryLimits readMemoryLimits(const Operation& operation) {
  Operation reader = operation;  // the caller must not cache manifests that it is about to replace
  MemoryLimits limits;
  // Memory is only a preference, so today's limits will do if the deployed ones cannot be read.
  const ServiceMap* today = &operation.inventory().services;
  for (const ServiceMap* services : {servicesAsDeployed(reader).value_or(today), today})
    for (const auto& [name, other] : *services)
      limits[name] = std::max(limits[name], other.limits.memory.value_or(0));
  return limits;
}

void measureMemory(Operation& operation, const Manifest& manifest,
                   const std::vector<HostName>& hosts, HostLoad& load) {
  if (!manifest.limits.memory) return;
  for (const auto& [host, report] :
       probeAll(operation, connectedOf(operation.fleet, hosts), manifest.service.str()))
    if (report)
      load.memory[host] =
          report->status.memory_total > 0 ? report->status.memory_total : UINT64_MAX;
}

HostLoad findLoad(Operation& operation, const Manifest& manifest, const Placements& placements,
                  const std::vector<HostName>& hosts) {
  HostLoad load = loadBeside(manifest.service, placements,
                             manifest.limits.memory ? readMemoryLimits(operation) : MemoryLimits());
  measureMemory(operation, manifest, hosts, load);
  return load;
}

void warnOfMemory(Operation& operation, const Manifest& manifest, const Placement& before,
                  const Placement& after, const HostLoad& load) {
  if (!manifest.limits.memory) return;
  for (const auto& [host, warning] : findOvercommitted(manifest, before, after, load))
    operation.warnOnce(host.str(), warning);
}

}  // namespace cctl::ops

// Services as they were deployed. An edit of a manifest counts only once it is deployed.
#pragma once

#include "ops/core/render.h"

namespace cctl::ops {

// This target in today's inventory. If the manifest was edited, the spec is fetched from a host.
[[nodiscard]] Result<RunSetting> deployedSetting(Operation& operation, const ServiceName& service,
                                                 const RolloutTarget& target);

// Never null. Today's manifest stands in for one that no reachable host has.
[[nodiscard]] Result<const ServiceMap*> servicesAsDeployed(Operation& operation);

// For steps that render nothing. A service that `services` lacks gets a stand-in for its manifest.
RunSetting plainSetting(const Operation& operation, const ServiceMap& services,
                        const ServiceName& service);
inline RunSetting plainSetting(const Operation& operation, const ServiceName& service) {
  return plainSetting(operation, operation.inventory().services, service);
}

}  // namespace cctl::ops

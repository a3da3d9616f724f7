// Services as they were deployed. This folder collects the inputs of config files; the templates
// are rendered in model/render.
//
// An edit of a manifest counts only once it is deployed. So a restart, a failover or a change of
// endpoints renders an instance from these inputs:
// 1. the deployed spec, which the hosts keep (this file);
// 2. the variables and secrets that it was deployed with, and its peers (render_context.h);
// 3. today's endpoints of the services that it needs (renderings.h).
//
// as_written.h says whether the result equals what the checkout would give. stand_ins.h puts the
// deployed spec in the place of a manifest that has errors. container_assets.h and
// container_network.h choose what a container's manifest leaves open.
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

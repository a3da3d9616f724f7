// Collects the secrets, variables, peers and members that a rendering needs from outside the
// inventory.
#pragma once

#include "ops/core/render.h"
#include "ops/secrets/secret_values.h"

namespace cctl::ops {

// The values of `members.NAME` that the service's templates use. An instance counts on its new host
// once `endpoints` has it there.
[[nodiscard]] Result<MemberLists> membersFor(Operation& operation, const Inventory& inventory,
                                             const Manifest& manifest,
                                             const EndpointsByService& endpoints);

// Gives `context` those, and `peers` if the templates use it. `placement` must have all instances.
// kUnreachable if the address of a host is unknown.
[[nodiscard]] Result<void> addMemberLists(Operation& operation, const Inventory& inventory,
                                          const Manifest& manifest, const Placement& placement,
                                          RenderContext& context);

// The value of `peers` by the registry's placement.
[[nodiscard]] Result<std::vector<PeerInstance>> placedPeers(Operation& operation,
                                                            const ServiceName& service);

// Gives `setting` the context of deployed instances, whose hosts may be new to them: the secrets
// and variables that hosts keep, and the registry's placement with these instances there. It asks
// nothing for a service that uses none of these, or if `setting` has a context.
[[nodiscard]] Result<RunSetting> withDeployedContext(Operation& operation, RunSetting setting,
                                                     const Placement& instances);

}  // namespace cctl::ops

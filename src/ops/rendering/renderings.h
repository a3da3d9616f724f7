// Renders existing generations again with other endpoints. It changes nothing.
#pragma once

#include "model/plan/plan.h"
#include "model/render/member_lists.h"
#include "ops/core/observe.h"

namespace cctl::ops {

// Renders a running generation again, from its own spec and variables, whatever the inventory says
// by now. A value that was a secret then stays one. Without `peers`, it keeps those that it has.
[[nodiscard]] Result<protocol::GenerationSpec> renderAgain(
    Operation& operation, const Manifest& manifest, const HostName& host,
    const protocol::GenerationSpec& running, const EndpointsByService& endpoints,
    const std::vector<PeerInstance>* peers = nullptr);

// For each placed instance, how often its process would be notified if the service `of` had each of
// these endpoint lists in turn.
[[nodiscard]] Result<std::vector<Result<size_t>>> countChanges(Operation& operation,
                                                               const Manifest& manifest,
                                                               const Placement& placement,
                                                               const ServiceName& of,
                                                               const EndpointStages& stages);

}  // namespace cctl::ops

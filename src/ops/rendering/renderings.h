// Renders existing generations again with other endpoints. It changes nothing.
#pragma once

#include "model/plan/plan.h"
#include "ops/core/observe.h"

namespace cctl::ops {

// Of the spec and with the variables that it runs with, whatever the inventory says by now. What
// was a secret then stays one.
[[nodiscard]] Result<protocol::GenerationSpec> renderAgain(Operation& operation,
                                                           const Manifest& manifest,
                                                           const HostName& host,
                                                           const protocol::GenerationSpec& running,
                                                           const EndpointsByService& endpoints);

// Whether the process would notice no difference.
bool seesTheSame(const protocol::GenerationSpec& a, const protocol::GenerationSpec& b);

// How often the rendering of each placed instance changes if `of` has these endpoints in turn.
[[nodiscard]] Result<std::vector<Result<size_t>>> countChanges(Operation& operation,
                                                               const Manifest& manifest,
                                                               const Placement& placement,
                                                               const ServiceName& of,
                                                               const EndpointStages& stages);

}  // namespace cctl::ops

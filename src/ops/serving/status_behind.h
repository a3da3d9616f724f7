// Finds the generation behind a published endpoint in its host's report.
#pragma once

#include <vector>

#include "model/core/endpoint.h"
#include "protocol/instances.h"

namespace cctl::ops {

// Several generations may share the endpoint's ports, if those are fixed or passed.
bool isGenerationOf(const Endpoint& endpoint, const protocol::InstanceStatus& status);

// Prefers a ready one. Null if there is none.
const protocol::InstanceStatus* statusBehind(const Endpoint& endpoint,
                                             const std::vector<protocol::InstanceStatus>& report);

}  // namespace cctl::ops

// Finds the generation behind a published endpoint in its host's report.
#pragma once

#include <vector>

#include "model/core/endpoint.h"
#include "protocol/instances.h"

namespace cctl::ops {

// Whether the generation fits the endpoint. Several may, if its ports are fixed or passed as
// sockets.
bool isGenerationOf(const Endpoint& endpoint, const protocol::InstanceStatus& status);

// The generation behind the endpoint; a ready one if there is a choice. Null if there is none.
const protocol::InstanceStatus* statusBehind(const Endpoint& endpoint,
                                             const std::vector<protocol::InstanceStatus>& report);

}  // namespace cctl::ops

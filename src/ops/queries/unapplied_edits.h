// Compares running instances with what the inventory would give them.
#pragma once

#include "model/place/placement.h"
#include "ops/core/render.h"

namespace cctl::ops {

struct RenderedInstance {
  InstanceId id;
  protocol::GenerationSpec running;
  protocol::GenerationSpec fresh;  // from the inventory, with the ports of `running`
};

// It reads the sources of secrets. An empty `version` stands for the running one.
[[nodiscard]] Result<RenderedInstance> renderPlaced(Operation& operation, const Manifest& manifest,
                                                    const Placed& placed, const Version& version);

// For a restart, which keeps the deployed settings. It asks one instance of each service, on a
// host that is not `skipped`, and says nothing of what it cannot compare.
void warnOfUnappliedEdits(Operation& operation, const Placement& instances,
                          const std::vector<HostName>& skipped);

}  // namespace cctl::ops

// Copies of specs on hosts that do not run their service, so that a rollback can do without any one
// host. A spec with a hidden variable stays on the hosts that its `place` allows.
#pragma once

#include <set>

#include "ops/core/operation.h"

namespace cctl::ops {

// The names of the hidden variables whose values are written in the manifest, and so in its spec.
std::set<std::string> hiddenVariablesIn(const Inventory& inventory, const Manifest& manifest);

// Does nothing if two of the `placed` hosts already keep it.
void storeSpareSpec(Operation& operation, const Inventory& inventory, const Manifest& manifest,
                    const std::string& spec, const std::vector<HostName>& placed);

// Moves the specs that the host should not have to their services' own hosts. Version 0.5.0 gave
// them to a member of the registry. Returns a warning for each service.
[[nodiscard]] Result<std::vector<std::string>> withdrawExposedSpecs(HostPool& fleet,
                                                                    const Inventory& inventory,
                                                                    const HostConnection& host);

}  // namespace cctl::ops

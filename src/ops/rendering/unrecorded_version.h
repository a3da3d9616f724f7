// Finds a version that hosts run, and that the registry has never heard of. That happens if a
// member was restored from a snapshot while another was away. The registry is then the outdated
// side.
#pragma once

#include <string>

#include "ops/core/operation.h"
#include "ops/core/snapshot.h"

namespace cctl::ops {

// Empty if there is none. One that `sync` has recorded counts even if its host does not answer. It
// reads a register only for an instance with an unexpected version.
[[nodiscard]] Result<std::string> findUnrecordedVersion(Operation& operation,
                                                        const Snapshot& snapshot);

// Says that, with the commands that keep either version.
std::string describeUnrecordedVersion(const Inventory& inventory, const Snapshot& snapshot,
                                      const std::string& version);

}  // namespace cctl::ops

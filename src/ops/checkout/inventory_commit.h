// The git commit of the inventory that a command uses. In an installed master, that is its
// bundle's.
#pragma once

#include <string>

#include "ops/core/operation.h"

namespace cctl::ops {

const Result<GitCommit>& inventoryCommit(Operation& operation);

// kRefused if cluster.yaml has `require_committed`, and the inventory is not known to be committed.
[[nodiscard]] Result<void> checkCommitted(Operation& operation);

// Records the commit of a bundle. Call it before the masters get that bundle. `base` is the bundle
// from which it keeps files, or "".
[[nodiscard]] Result<void> recordBundleCommit(Operation& operation, const std::string& bundle,
                                              const std::string& base);

}  // namespace cctl::ops

// The register `backup-origin`: a random ID that tells this cluster's snapshots from those of
// another cluster with the same name.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// Empty if the cluster has none yet. A registry that has lost it learns it from the hosts.
[[nodiscard]] Result<std::string> findBackupOrigin(Operation& operation);
// Also creates and records it.
[[nodiscard]] Result<std::string> claimBackupOrigin(Operation& operation);

}  // namespace cctl::ops

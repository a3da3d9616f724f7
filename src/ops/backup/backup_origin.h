// The register `backup-origin`: a random ID that tells this cluster's snapshots from those of
// another cluster with the same name.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// The cluster's ID in its snapshots. Empty if it has none yet. If the registry has lost the ID, it
// is read from the hosts.
[[nodiscard]] Result<std::string> findBackupOrigin(Operation& operation);
// Like findBackupOrigin(), but it creates and records an ID if there is none.
[[nodiscard]] Result<std::string> claimBackupOrigin(Operation& operation);

}  // namespace cctl::ops

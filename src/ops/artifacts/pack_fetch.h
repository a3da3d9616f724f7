// Fetches the pack that a host has kept for the leader.
#pragma once

#include <string>

#include "ops/artifacts/relayed_pack.h"
#include "ops/core/operation.h"
#include "protocol/watch.h"

namespace cctl::ops {

// Reads `copy.pack`, which must be set, and the file lists from the copy's source host. The pack
// becomes a file in `directory`. The hosts that get it verify both.
[[nodiscard]] Result<RelayedPack> fetchRelayedPack(Operation& operation, HostConnection& host,
                                                   const protocol::ReleaseCopy& copy,
                                                   const std::string& directory);

}  // namespace cctl::ops

// An installed master names the bundle that it uses in its sd_notify(3) status, which its shim
// reports.
#pragma once

#include <string>
#include <vector>

#include "ops/core/operation.h"

namespace cctl::ops {

std::string loadedBundleStatus(const std::string& digest);
// In that status, it is followed by the hosts that refuse the master's key.
inline constexpr std::string_view kLockedOutStatus = "; cannot log in to ";

// Waits until the masters that run on these hosts use the registry's bundle, and warns of the
// others.
[[nodiscard]] Result<void> awaitBundleLoaded(Operation& operation, std::vector<HostName> hosts);

// For a command in a master that has got its locks: the holder before it may have sent a new
// inventory. The operation gets the master's newest. kStalePlan if that is not the registry's.
[[nodiscard]] Result<void> adoptCurrentInventory(Operation& operation);

}  // namespace cctl::ops

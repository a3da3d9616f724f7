// Removes a service's secrets from hosts that missed the removal because they were unreachable.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "ops/core/operation.h"

namespace cctl::ops {

struct ClearedKeepers {
  std::vector<std::string> lines{};  // one for each service, to report
  bool is_complete = true;           // false: a host has failed, or a service was locked
};

enum class Clearing { kReal, kDryRun };

// Clears those of the `reachable` hosts that the registry lists as former keepers of any service.
// It takes the lock of each such service, and does not wait for it.
[[nodiscard]] Result<ClearedKeepers> clearReturnedKeepers(Operation& operation,
                                                          const std::set<HostName>& reachable,
                                                          Clearing clearing);

}  // namespace cctl::ops

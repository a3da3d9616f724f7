// The basis of a dry run: digests of what its plan starts from. A request that names a basis
// changes nothing if somebody has decided otherwise since.
//
// It covers the version, the settings, the placement and the stops of the action's services, and
// the master's manifests if the action reads them. It leaves out what only happens to services,
// such as a crash, so that a confirmation works in an outage. For a rebalance it covers all
// services, and which hosts are drained.
//
// With `lock_wait`, the user confirms an action that follows the operations which are running. Its
// basis then also holds for whatever those decide, but not after any other operation.
#pragma once

#include <string>

#include "serve/api/operations.h"

namespace cctl::serve {

[[nodiscard]] Result<std::string> readBasis(registry::Registers& registers,
                                            const Inventory& inventory,
                                            const ActionRequest& request);

enum class Moment { kBeforeLock, kUnderLock };  // in the life of the request's command

[[nodiscard]] Result<bool> basisHolds(registry::Registers& registers, const Inventory& inventory,
                                      const ActionRequest& request, Moment moment);

}  // namespace cctl::serve

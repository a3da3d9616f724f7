// The basis of a dry run: a digest of the decisions that its plan starts from. A request that
// names a basis changes nothing if somebody has decided otherwise since.
//
// It covers the version, the settings, the placement and the stops of the action's services. It
// leaves out what only happens to them, such as a crash, so that a confirmation works in an outage.
#pragma once

#include <string>

#include "serve/api/operations.h"

namespace cctl::serve {

[[nodiscard]] Result<std::string> readBasis(registry::Registers& registers,
                                            const Inventory& inventory,
                                            const ActionRequest& request);

}  // namespace cctl::serve

// Compares an edited manifest with the last change of the deployed one, key by key. The stored
// specs show that change, so this needs no git history.
#pragma once

#include "ops/checkout/checkout.h"

namespace cctl::ops {

// Returns findReplacedFiles(), corrected by the keys. An edit that has every key of that change is
// not outdated, although git lacks its commit, as after a squashed merge. Where git cannot tell, an
// edit that sets one of those keys back is outdated, unless the change was the operator's own.
[[nodiscard]] Result<ChangesOfOthers> findUndoneChanges(Operation& operation,
                                                        const Inventory& inventory,
                                                        const ServiceName& service);

}  // namespace cctl::ops

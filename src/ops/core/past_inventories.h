// The inventory as its latest commits had it.
#pragma once

#include <vector>

#include "base/cancel.h"
#include "model/config/inventory.h"

namespace cctl::ops {

// They lack the files that were deleted since. One that does not load is skipped. Empty if git
// cannot tell.
std::vector<Inventory> loadPastInventories(const Inventory& present, const CancelToken* cancel);

}  // namespace cctl::ops

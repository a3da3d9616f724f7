// The inventory as an earlier commit had it.
#pragma once

#include <string>

#include "base/cancel.h"
#include "model/config/inventory.h"

namespace cctl::ops {

// Loads the inventory as an earlier commit had it, without the files that were deleted since.
[[nodiscard]] Result<Inventory> loadPastInventory(const Inventory& present,
                                                  const std::string& commit,
                                                  const CancelToken* cancel);

}  // namespace cctl::ops

// What git knows of a manifest's or a template's past.
#pragma once

#include <string>
#include <vector>

#include "base/cancel.h"
#include "model/config/inventory.h"

namespace cctl::ops {

// The committed versions of a file of flattenInventory(), in that form. `present` is its text now.
// Empty if git cannot tell, or if the text is merged from several files.
std::vector<std::string> committedVersionsOf(const Inventory& inventory, const std::string& name,
                                             const std::string& present, const CancelToken* cancel);

}  // namespace cctl::ops

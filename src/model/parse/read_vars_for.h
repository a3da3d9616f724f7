// Reads and checks the manifest key `vars_for`.
#pragma once

#include <vector>

#include "model/config/inventory.h"

namespace cctl {

std::vector<SelectedVars> readVarsFor(const Node& node, Problems& problems);

// An unknown host is a problem, unless the entry is inherited. An entry that `place` leaves without
// effect is a warning, because another environment may place the service differently.
void checkVarsFor(const Inventory& inventory, const Manifest& manifest, Problems& problems,
                  Problems& warnings);

}  // namespace cctl

// Finds the secrets and variables that cluster.yaml sets in vain, because a manifest has its own.
#pragma once

#include <vector>

#include "model/config/inventory.h"

namespace cctl {

// Those of an environment, which a manifest that it inherits overrides.
std::vector<Problem> findShadowedSettings(const Inventory& inventory, const Manifest& manifest);

// The other variables of hosts and groups that the manifest's `vars` override with another value.
std::vector<Problem> findShadowedHostVars(const Inventory& inventory, const Manifest& manifest);

}  // namespace cctl

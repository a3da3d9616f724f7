// Tells the user of `init` if the installed masters are too old for the new manifests.
#pragma once

#include "cli/context.h"
#include "model/reference/key_versions.h"

namespace cctl::cli {

// It asks the registry only if the user knows the SSH key of one of its hosts, and changes nothing
// there. Without an answer it says nothing, because the first deploy checks the same.
void warnOfOlderMasters(Context& context, const Inventory& inventory, const VersionedUses& uses);

}  // namespace cctl::cli

// The keys of a manifest that say what a program sees of its host: `image` and `sandbox`, and
// those that depend on them.
#pragma once

#include "model/config/manifest.h"
#include "model/parse/schema.h"

namespace cctl {

// Call it after all other keys are read.
void readContainer(MapReader& map, Manifest& manifest);

}  // namespace cctl

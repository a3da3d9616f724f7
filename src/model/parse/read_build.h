// The manifest key `build`.
#pragma once

#include "model/config/manifest.h"
#include "model/parse/schema.h"

namespace cctl {

// `image` and `release` must have been read.
void readBuildSettings(MapReader& keys, Manifest& manifest);

}  // namespace cctl

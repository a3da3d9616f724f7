// Checks `primary` against the other keys of its manifest.
#pragma once

#include "model/config/manifest.h"

namespace cctl {

void checkReplicaSetKeys(const Manifest& manifest, const Location& where, Problems& problems);

}  // namespace cctl

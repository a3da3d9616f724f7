// Reads `limits.nice`, `limits.cpus` and `limits.oom_score`.
#pragma once

#include "model/core/scheduling.h"
#include "model/parse/schema.h"

namespace cctl {

Scheduling readScheduling(MapReader& limits);

}  // namespace cctl

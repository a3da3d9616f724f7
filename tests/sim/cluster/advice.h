// Checks the rule of advice: once its cause is gone, the changing command that a problem or an
// error recommends resolves it. The checks of the data go on meanwhile.
#pragma once

#include "sim/cluster/events.h"

namespace cctl::opsim {

// Ends every fault first. `choice` decides among several recommendations.
Violations checkAdvice(Stage& stage, size_t choice);

}  // namespace cctl::opsim

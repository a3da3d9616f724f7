// Warns of a command that takes instances from a service which is degraded already, or that costs a
// stateful service its majority. Pure.
#pragma once

#include "ops/plan/intent.h"

namespace cctl::ops {

// Empty if there is nothing to warn of.
std::string degradedWarning(const Planned& planned);

// Whether the plan leaves a service that has clients without any instance, for a moment or for
// good.
bool hasDowntime(const Planned& planned);

}  // namespace cctl::ops

// The remedies for what `doctor` finds on a host or in the registry. Pure.
#pragma once

#include "ops/plan/finding.h"

namespace cctl::ops {

// Never empty.
Remedies forFinding(const Inventory& inventory, const Finding& finding);

// A remedy that no single command carries out.
Remedies byHand(std::string instruction);

}  // namespace cctl::ops

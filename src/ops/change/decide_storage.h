// The warnings of a change about stateful instances and their data. Pure.
#pragma once

#include "ops/change/decide_checks.h"

namespace cctl::ops {

std::vector<Objection> warnOfStorage(const CheckInput& input);

}  // namespace cctl::ops

// The table of all checks. A new check is one function and one row in decide_checks.cc, and then
// holds for every command and its dry run. It asks for a fact, and never which command runs. Pure.
#pragma once

#include "ops/change/decide_input.h"

namespace cctl::ops {

// Runs each check whose facts have been observed.
std::vector<Objection> runChecks(const CheckInput& input);

}  // namespace cctl::ops

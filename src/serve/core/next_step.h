// What an operator can do about a problem.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "model/core/names.h"
#include "ops/core/next_step.h"

namespace cctl::serve {

using ops::commandStep;
using ops::NextStep;

// `parameters` are those of the API. A flag has the value "true".
NextStep serviceStep(std::string label, const std::string& action, const Target& target,
                     std::map<std::string, std::string> parameters = {});

}  // namespace cctl::serve

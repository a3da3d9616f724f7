// Checks that all who show a problem begin with the same remedy.
#pragma once

#include "serve/core/problems.h"

namespace cctl::opsim {

// What `status`, `doctor`, the alert or the dashboard's API advises in place of the problem's first
// remedy. Empty if they agree.
std::string findOtherFirstRemedy(const Inventory& inventory, const serve::ClusterProblem& problem);

}  // namespace cctl::opsim

// Fits the steps of problems to the token of their reader. Pure.
#pragma once

#include "serve/api/access.h"
#include "serve/core/problems.h"

namespace cctl::serve {

enum class AdviceReader { kCommandLine, kApi };

// Each step that the token cannot take gets `needs`.
void fitStepsToToken(const Principal& principal, AdviceReader reader, const Inventory& inventory,
                     ClusterProblems& problems);

}  // namespace cctl::serve

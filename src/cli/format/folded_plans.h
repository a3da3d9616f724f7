// Describes services that get the same change in one paragraph.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "cli/terminal/terminal.h"
#include "ops/change/proposal.h"

namespace cctl::cli {

// The first service of each set has the text, and the others an empty one. A service that moves or
// loses an instance, or has anything else to say, is never folded.
using FoldedPlans = std::map<ServiceName, std::string>;
FoldedPlans foldPlans(const std::vector<ops::ServicePlan>& plans, const Painter& painter);

}  // namespace cctl::cli

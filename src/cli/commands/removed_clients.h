// Who still uses the services that a plan removes because their manifests were deleted.
#pragma once

#include "cli/context.h"
#include "ops/change/proposal.h"

namespace cctl::cli {

// Prints the clients that would make `retire` refuse, except those that the plan removes too. With
// JSON output they are a warning.
void showClientsOfRemoved(Context& context, ops::Operation& operation, const ops::Proposal& plan);

}  // namespace cctl::cli

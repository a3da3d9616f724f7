// Deploys the ingress as a step of a command that needs it.
#pragma once

#include "cli/context.h"
#include "ops/change/wanted.h"

namespace cctl::cli {

// It reports only progress, because the output belongs to that command.
[[nodiscard]] Result<void> deployIngress(Context& context, const ops::RolloutOptions& options);

}  // namespace cctl::cli

// Deploys the ingress as a step of a command that needs it.
#pragma once

#include "cli/context.h"
#include "ops/commands/request.h"

namespace cctl::cli {

// It reports only progress, because the output belongs to that command.
[[nodiscard]] Result<void> deployIngress(Context& context, const ops::ChangeOptions& options);

}  // namespace cctl::cli

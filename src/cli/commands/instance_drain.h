// `drain` and `undrain` of one instance. cmd_move.cc has those of a host.
#pragma once

#include "cli/context.h"
#include "ops/plan/intent.h"

namespace cctl::cli {

// `target` is SERVICE/INDEX.
[[nodiscard]] Result<int> runOnInstance(Context& context, ops::Action action,
                                        const std::string& target, bool skip_unreachable);

}  // namespace cctl::cli

// Chooses the release whose `assets` a container gets besides its own.
#pragma once

#include "ops/core/operation.h"
#include "protocol/generation_spec.h"

namespace cctl::ops {

// Completes a rendering that is about to run, with the last other version that was deployed.
[[nodiscard]] Result<void> choosePreviousAssets(Operation& operation,
                                                protocol::GenerationSpec& spec);

}  // namespace cctl::ops

// Refuses a new use of a secret that would leak it or break a config file. What is deployed
// already stays as it is.
#pragma once

#include "ops/change/wanted.h"

namespace cctl::ops {

// kBadInput, with the edit that ends the refusal.
[[nodiscard]] Result<void> checkSecretTags(Operation& operation, const Intent& intent,
                                           const Desired& desired);

}  // namespace cctl::ops

// Refuses a new or edited value that does not mean what it means elsewhere: ${NAME} in `env`, and
// an unquoted `no` or `off` that opens a section. What is deployed already stays as it is.
#pragma once

#include "ops/change/wanted.h"

namespace cctl::ops {

// kBadInput, with the edit for each meaning.
[[nodiscard]] Result<void> checkDoubtfulValues(Operation& operation, const Planned& planned);

}  // namespace cctl::ops

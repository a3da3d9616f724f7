// Keeps a service that was deployed without `user` from changing its user unasked. It has run as
// root, or as the login of a shim that was rootless, and an omitted `user` now means `auto`.
#pragma once

#include "ops/change/wanted.h"

namespace cctl::ops {

// kRefused if the plan would change the user of such a service. The error lists all of them.
[[nodiscard]] Result<void> checkUserIsChosen(Operation& operation, const WantedService& wanted,
                                             const Planned& planned);

}  // namespace cctl::ops

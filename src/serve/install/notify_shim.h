// Reports the state of an installed master or agent to the shim that runs it.
#pragma once

#include <string>

#include "base/result.h"

namespace cctl::serve {

// As sd_notify(3) does. It does not wait for a shim that is stuck.
[[nodiscard]] Result<void> notifyShim(const std::string& state);

}  // namespace cctl::serve

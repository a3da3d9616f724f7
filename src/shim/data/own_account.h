// Creates the account of a service with `user: auto`.
#pragma once

#include <string>

#include "base/result.h"

namespace cctl::shim {

// Does nothing for any other kind of name, or if the account exists. It blocks.
[[nodiscard]] Result<void> ensureAutoAccount(const std::string& name);

}  // namespace cctl::shim

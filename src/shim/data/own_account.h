// Creates the account of a service with `user: auto`.
#pragma once

#include <cstdint>
#include <string>

#include "base/result.h"

namespace cctl::shim {

// Does nothing for any other kind of name, or if the account exists. The `uid` 0 stands for the one
// that follows from the name, or else any. It blocks.
[[nodiscard]] Result<void> ensureAutoAccount(const std::string& name, uint32_t uid = 0);

}  // namespace cctl::shim

// Creates the account of a service with `user: auto`, and gives it the service's files.
#pragma once

#include <string>

#include "base/result.h"
#include "shim/os/users.h"

namespace cctl::shim {

// Does nothing for any other kind of name, or if the account exists. It blocks.
[[nodiscard]] Result<void> ensureAutoAccount(const std::string& name);

// Gives `user` the files below `dir` that belong to the owner of `dir`, if either of the two is an
// account of `user: auto`. `dir` keeps its owner, so an interrupted call can be repeated.
[[nodiscard]] Result<void> passFilesOn(const std::string& dir, const User& user);

}  // namespace cctl::shim

// What an installer that is root does with a shim that a login has installed without root.
#pragma once

#include <optional>

#include "shim/os/users.h"

namespace cctl::shim {

// The login whose shim has run last. nullopt if that was root's, or if this process is not root.
std::optional<User> rootlessOwner(const std::string& root);

// Also if a root shim has run there since. It does nothing unless this process is root.
[[nodiscard]] Result<void> removeRootlessBootHook(const std::string& root,
                                                  const std::string& cluster);

// The steps that make it a root shim. Each can be repeated.

// Records the change, removes the login's crontab lines, and stops the built-in services.
[[nodiscard]] Result<void> beginChangeToRoot(const std::string& root, const User& login);
// Removes the login's unit and gives the shim's files to root, while no shim runs. rootlessOwner()
// changes last.
[[nodiscard]] Result<void> passShimToRoot(const std::string& root, const User& login);
// Starts the built-in services under the root shim. It does nothing unless a change has begun.
[[nodiscard]] Result<void> finishChangeToRoot(const std::string& root);

}  // namespace cctl::shim

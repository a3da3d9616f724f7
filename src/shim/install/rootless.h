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

// Gives the shim's files to root, while no shim runs. Each generation keeps the login as its user,
// with its data and its process. It can be repeated: rootlessOwner() changes last.
[[nodiscard]] Result<void> passShimToRoot(const std::string& root, const User& login);

// Once the root shim runs. The proxy and the master use its private files, so they become root too.
[[nodiscard]] Result<void> restartBuiltInServices(const std::string& root);

}  // namespace cctl::shim

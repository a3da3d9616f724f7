// The mounts and volumes of a container. Only the runner calls these: they change its own mount
// namespace, and so end with it.
#pragma once

#include <string>

#include "base/result.h"
#include "shim/container/order.h"
#include "shim/os/users.h"

namespace cctl::shim {

// Mounts /proc for the caller's PID namespace, the private directory, and the image with a
// writable layer in `dir`.
[[nodiscard]] Result<void> mountContainerRoot(const ContainerOrder& order, const std::string& dir);

// Also adds the entries of `order.account_name` to the writable layer.
[[nodiscard]] Result<User> findContainerUser(const ContainerOrder& order);

// Creates each missing volume, and each missing mount with `create`, as a copy of the image's
// directory.
[[nodiscard]] Result<void> createVolumes(const ContainerOrder& order, const User& user);

}  // namespace cctl::shim

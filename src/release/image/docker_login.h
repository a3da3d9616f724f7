// The logins that `docker login` has put into the `credsStore` of its config, which skopeo ignores.
#pragma once

#include <string>

#include "base/cancel.h"
#include "base/result.h"

namespace cctl::release {

// "docker.io" for "postgres:17", and "example.com:5000" for "example.com:5000/web".
std::string registryOfImage(const std::string& name);

// The text of a file for skopeo's --authfile. Empty if the store has no login for the registry.
// An error says why the store could not be asked.
[[nodiscard]] Result<std::string> storedDockerLogin(const std::string& registry,
                                                    const CancelToken* cancel);

}  // namespace cctl::release

// The process of the service clusterctl-consul.
#pragma once

#include <functional>
#include <string>

#include "base/cancel.h"
#include "base/result.h"

namespace cctl::serve {

// Serves the socket that the shim has passed, until `stop` is set. SIGUSR1 reloads `config_file`.
[[nodiscard]] Result<void> runInstalledAgent(const std::string& release_dir,
                                             const std::string& config_file,
                                             const std::function<void(const std::string&)>& log,
                                             const CancelToken& stop);

}  // namespace cctl::serve

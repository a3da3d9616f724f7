// Translates a request for a change into a command of the CLI.
#pragma once

#include <string>

#include "serve/api/command_runner.h"
#include "serve/api/parameters.h"

namespace cctl::serve {

enum class ActionSubject { kService, kHost, kFailover, kAlerts, kCluster };

// Each action with the controls of its options, and whether a token for all services may use them.
Json actionsJson(const Principal& principal, const Inventory& inventory);

// `name` is a valid name of the service or host. kNotFound for an unknown action; kUsage or
// kBadInput for a parameter that the action does not take, or whose value is invalid.
[[nodiscard]] Result<CommandCall> commandForAction(ActionSubject subject, const std::string& name,
                                                   const std::string& action,
                                                   const Parameters& parameters);

}  // namespace cctl::serve

// The flags of `deploy` and `rollback` that playbooks, the API and a master's clients can pass.
// None may name a file or a program.
#pragma once

#include <string_view>
#include <vector>

namespace cctl {

// As keys: "run_hooks" is --run-hooks. Empty for any other command.
inline std::vector<std::string_view> deployFlagsOf(std::string_view command) {
  if (command == "rollback") return {"skip_unreachable", "no_rollback", "allow_degraded"};
  if (command != "deploy") return {};
  return {"skip_unreachable", "force",        "no_rollback",  "canary_only",   "run_hooks",
          "version_only",     "without_data", "accept_links", "allow_degraded"};
}

}  // namespace cctl

// The options that a master accepts for each command, from the API and from a client with a token.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cctl {

enum class RemoteCaller { kApi, kCommandLine };

struct RemoteOption {
  std::string_view key;  // as the API and playbooks write it: "run_hooks"
  bool has_value = false;

  std::string spelling() const;  // "--run-hooks"
};

// `command` is such as "deploy" or "alerts silence".
std::vector<RemoteOption> remoteOptionsOf(std::string_view command, RemoteCaller caller);

// The API's flags of `deploy` and `rollback` that playbooks take too. Empty for other commands.
std::vector<std::string_view> deployFlagsOf(std::string_view command);

}  // namespace cctl

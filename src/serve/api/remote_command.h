// A command line that a client sends to a master, and the list of what it may contain.
#pragma once

#include "model/commands/command_row.h"
#include "serve/api/command_runner.h"

namespace cctl::serve {

struct RemoteCommand {
  CommandCall call;  // has a terminal
  std::string idempotency_key{};
};

// What a valid command is about.
struct CommandReach {
  const CommandRow* row = nullptr;
  std::vector<Target> targets{};
  std::vector<std::string> options{};  // their keys, such as "allow_degraded"
};

bool runsThroughMaster(const std::vector<std::string>& words);
// kUsage for a command, option or operand that is not on the list.
[[nodiscard]] Result<CommandReach> checkRemoteCommand(const CommandCall& call);

std::string encodeRemoteCommand(const RemoteCommand& command);  // one line, with its end
[[nodiscard]] Result<RemoteCommand> decodeRemoteCommand(const std::string& line);

}  // namespace cctl::serve

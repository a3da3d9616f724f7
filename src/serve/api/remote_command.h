// A command line that a client sends to a master, and the list of what it may contain.
#pragma once

#include "serve/api/command_runner.h"

namespace cctl::serve {

struct RemoteCommand {
  CommandCall call;  // has a terminal
  std::string idempotency_key{};
};

// What a valid command is about.
struct CommandReach {
  bool changes = false;  // or would, without --dry-run
  std::vector<Target> targets{};
  bool moves = false;  // it places instances or takes them out, which no deploy token may do
};

bool runsThroughMaster(const std::vector<std::string>& words);
// kUsage for a command, option or operand that is not on the list.
[[nodiscard]] Result<CommandReach> checkRemoteCommand(const CommandCall& call);

std::string encodeRemoteCommand(const RemoteCommand& command);  // one line, with its end
[[nodiscard]] Result<RemoteCommand> decodeRemoteCommand(const std::string& line);

}  // namespace cctl::serve

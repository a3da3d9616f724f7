// Runs a short command: a probe, `check`, `reload`, an alert program or another tool of the shim.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "protocol/instances.h"
#include "shim/launch/launcher.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

struct CommandResult {
  std::optional<Error> not_started;  // kFailed, unless the host lacked a resource
  std::optional<Millis> timed_out_after;
  protocol::ExitReport exit;  // with the last few lines
  std::string output;         // its last 64 KiB

  bool succeeded() const { return !timed_out_after && exit.exit_status == 0; }
  // "exit status 3", "killed after 30s", or why it was not started.
  std::string describe() const;
};

// Destroying it kills the command, unless that has Lifetime::kFree.
class Command {
 public:
  // Called once, from the loop. It may destroy the Command.
  using Done = std::function<void(const CommandResult&)>;
  virtual ~Command() = default;
};

// At the timeout, its session is killed. Without one, the caller needs its own deadline.
std::unique_ptr<Command> startCommand(EventLoop& loop, const Launcher& launcher,
                                      const Result<Launch>& launch, std::optional<Millis> timeout,
                                      Command::Done done);
// Starts a planned command, each time that it is called.
using CommandStarter =
    std::function<std::unique_ptr<Command>(std::optional<Millis> timeout, Command::Done)>;

// Purpose::kTool. `input` is its standard input.
std::unique_ptr<Command> startTool(EventLoop& loop, std::vector<std::string> argv,
                                   std::string_view input, Millis timeout, Command::Done done);
// The same, but it blocks.
CommandResult runTool(std::vector<std::string> argv, Millis timeout);

// Purpose::kLookup. It blocks, and discards the standard error.
CommandResult runLookup(std::vector<std::string> argv, Millis timeout);

}  // namespace cctl::shim

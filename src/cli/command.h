// The one table of commands. Help, completion and man pages derive from it and from help/text.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cli/context.h"

namespace CLI {
class App;
}

namespace cctl::cli {

// Runs a parsed command and returns its exit code. An Error is printed by the caller, who exits
// with exitCodeOf(error.code).
using Run = std::function<Result<int>(Context&)>;

// The group of the options that a command does not pass on to a master.
inline constexpr const char* kClientOptions = "client";

// Declares `--host HOST` as another spelling of `--limit HOST`.
void addHostAsLimit(CLI::App& app);

struct Command {
  std::string name;
  std::string summary;  // one line, no full stop
  std::string group;    // heading in the help
  // Declares arguments and options; what it returns runs the command after parsing. Empty for a
  // command that only has children; one that has both runs when no child is named.
  std::function<Run(CLI::App&)> define;
  std::vector<Command> children;
  bool needs_separator = false;  // a "--" must stand among its arguments
  bool only_looks = false;       // it does without manifests that are not in order
};

// For the table: a command that is wanted most when something is wrong, in the inventory perhaps.
inline Command looking(Command command) {
  command.only_looks = true;
  return command;
}

// In the order of the help.
std::vector<Command> commandTable();

// One file cmd_*.cc each.
std::vector<Command> inventoryCommands();  // init, validate, hosts, render
std::vector<Command> hostCommands();       // ping, bootstrap, unbootstrap, exec
std::vector<Command> doctorCommands();     // doctor
std::vector<Command> releaseCommands();    // release …, verify
std::vector<Command> signOffCommands();    // children of release: sign, verify
std::vector<Command> planCommands();       // plan, apply
std::vector<Command> moveCommands();       // migrate, drain, undrain
std::vector<Command> rebalanceCommands();  // rebalance
std::vector<Command> deployCommands();     // deploy, rollback
std::vector<Command> changeCommands();     // start, stop, restart, reload, signal
std::vector<Command> scaleCommands();      // scale
std::vector<Command> playCommands();       // play
std::vector<Command> statusCommands();     // status, top
std::vector<Command> watchCommands();      // logs, events, resolve
std::vector<Command> nameCommands();       // watch
std::vector<Command> tunnelCommands();     // tunnel
std::vector<Command> coreCommands();       // cores
std::vector<Command> recordCommands();     // deps, history, lock …
std::vector<Command> retireCommands();     // clients, retire
std::vector<Command> registryCommands();   // registry …, sync
std::vector<Command> runCommands();        // run
std::vector<Command> dataCommands();       // data …
std::vector<Command> serveCommands();      // serve
std::vector<Command> failoverCommands();   // failover …
std::vector<Command> alertCommands();      // alerts …
std::vector<Command> tokenCommands();      // token …
std::vector<Command> otherCommands();      // help, completion …, version

}  // namespace cctl::cli

#include <doctest/doctest.h>

#include "cli/app.h"
#include "model/commands/command_row.h"

namespace cctl::cli {
namespace {

void collectCommands(const CommandShape& parent, std::map<std::string, const CommandShape*>& all) {
  for (const CommandShape& command : parent.children) {
    all[command.path.substr(command.path.find(' ') + 1)] = &command;
    collectCommands(command, all);
  }
}

TEST_CASE("commands: each has one row, and each option of a row exists") {
  const CommandShape program = shapeOf(commandTable());
  std::map<std::string, const CommandShape*> commands;
  collectCommands(program, commands);
  CHECK(commands.size() == commandRows().size());
  for (const auto& named : commands) {
    INFO(named.first);
    const CommandRow* row = findCommandRow(named.first);
    REQUIRE(row != nullptr);
    for (const Surface surface : {Surface::kRemote, Surface::kApi, Surface::kPlaybook})
      for (const CommandOption& option : row->optionsOn(surface))
        CHECK_MESSAGE(std::ranges::any_of(named.second->options,
                                          [&](const OptionShape& one) {
                                            return one.names.back() == option.spelling() &&
                                                   one.takes_value == option.has_value;
                                          }),
                      option.key);
  }
}

}  // namespace
}  // namespace cctl::cli

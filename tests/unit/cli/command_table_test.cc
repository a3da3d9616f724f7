#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "cli/app.h"
#include "cli/help/help_text.h"
#include "model/commands/command_row.h"
#include "serve/api/access.h"
#include "serve/api/remote_command.h"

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
        // The released API accepts `without_data: false` there, although the option does not exist.
        if (row->name != "undrain" || option.key != "without_data")
          CHECK_MESSAGE(std::ranges::any_of(named.second->options,
                                            [&](const OptionShape& one) {
                                              return one.names.back() == option.spelling() &&
                                                     one.takes_value == option.has_value;
                                            }),
                        option.key);
  }
}

TEST_CASE("commands: the help names each command that a master runs for a token") {
  const std::string help = dumpJson(helpJson(shapeOf(commandTable())).at("notes"));
  for (const std::string_view name : commandsForTokens())
    CHECK_MESSAGE(help.contains(fmt::format("`{}`", name)), name);
}

TEST_CASE("commands: --host narrows the monitoring commands, and reaches a master as --limit") {
  for (const char* command : {"status", "top", "events", "cores"}) {
    const ParsedLine line = parseCommandLine(commandTable(), {command, "--host", "host2"}).value();
    CHECK(line.globals.limit == "host2");
    CHECK(line.options.empty());
  }
}

TEST_CASE("commands: a new row is refused for every token until it names a role") {
  Inventory inventory;
  inventory.services[ServiceName("web")].service = ServiceName("web");
  const auto allowed_roles = [&](const CommandRow& row) {
    std::vector<ops::TokenRole> roles;
    for (const ops::TokenRole role :
         {ops::TokenRole::kRead, ops::TokenRole::kDeploy, ops::TokenRole::kOperate}) {
      serve::Principal token{"token", role};
      if (role == ops::TokenRole::kDeploy) token.limits.services = {"web"};
      const serve::Demand demand = serve::demandOfCommand({&row, {parseTarget("web").value()}});
      if (!serve::refusalOfDemand(token, demand, inventory)) roles.push_back(role);
    }
    return roles;
  };
  CommandRow row{.name = "defragment"};
  for (const Surface surface : {Surface::kRemote, Surface::kApi, Surface::kPlaybook})
    CHECK_FALSE(row.isOn(surface));
  row.remote = RemoteOperands::kTarget;
  row.api = ApiSubject::kService;
  CHECK_FALSE(row.isOn(Surface::kRemote));
  CHECK_FALSE(row.isOn(Surface::kApi));
  CHECK(allowed_roles(row).empty());
  row.role = LeastRole::kOperate;
  CHECK(row.isOn(Surface::kRemote));
  CHECK(allowed_roles(row) == std::vector{ops::TokenRole::kOperate});
}

}  // namespace
}  // namespace cctl::cli

// One row for each command: what it needs and does, and which surfaces offer it to whom.
//
// The command line has every command, and src/cli defines its options. The other surfaces are a
// master's command line for clients with a token, the actions of the HTTP API, and playbooks. A row
// that has only a name is closed on all three, and counts as changing something.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace cctl {

enum class CommandNeeds { kHosts, kNoHost, kOnlyStore };

// Advice is adapted to its reader in text, only between quotes in records, and never in data.
enum class CommandPrints { kText, kRecords, kData };

// The least role of a token that may run a command.
enum class LeastRole {
  kNone,
  kOperate,
  kDeploy,  // for the token's own services; the command must not place instances or take them out
  kRead,    // every role
  kTeam,    // only a team's deploy token
};

// The operands that a master accepts from a client's command line.
enum class RemoteOperands {
  kClosed,
  kUpload,  // the command has a route of its own
  kTarget,
  kTargets,
  kServiceAndVersion,
  kServiceAndCount,
  kServiceAndCommand,
  kSignalAndTargets,
  kHostOrInstance,
  kNone,
  kWord,  // one that names no service, such as a duration
};

// The paths of the API's action. `kOwnGroup` is the first word of the name, as in alerts/silence.
enum class ApiSubject { kClosed, kService, kServiceOrHost, kServiceOrCluster, kOwnGroup };

enum class PlayStepKind { kClosed, kStep, kAskingStep };

enum class Surface { kRemote, kApi, kPlaybook };

struct CommandOption {
  std::string_view key;  // as the API and playbooks write it: "run_hooks"
  bool has_value = false;

  std::string spelling() const;  // "--run-hooks"
};

// Lists are separated by spaces.
struct CommandRow {
  std::string_view name;  // "release add"
  CommandNeeds needs = CommandNeeds::kHosts;
  bool changes = true;
  bool stops_instances = false;  // so it has the option `allow_degraded`
  bool reserves = false;         // memory on hosts, so it has the option `overcommit`
  CommandPrints prints = CommandPrints::kText;

  LeastRole role = LeastRole::kNone;
  // Opens a command of the role operate to a token that is limited to services. It must change
  // nothing but the services that it names.
  bool keeps_to_services = false;
  // Opens a command of the role operate to a team's deploy token.
  bool for_teams = false;
  // Opens it to the role oncall, with only these options.
  std::optional<std::string_view> on_call{};
  RemoteOperands remote = RemoteOperands::kClosed;
  ApiSubject api = ApiSubject::kClosed;
  std::string_view api_operand{};  // the parameter that is no option
  PlayStepKind playbook = PlayStepKind::kClosed;
  std::string_view playbook_operands{};  // in their order; a required one ends with '!'

  // Those that the surfaces offer. One that takes a value ends with '='. Never add one that names a
  // file or a program, or that selects other services than the operands do.
  std::string_view options{};
  std::string_view not_in_api{};
  std::string_view not_in_playbook{};

  bool isOn(Surface surface) const;
  // Whether its inventory needs the deployed services of teams, which takes the registry.
  bool seesTeams() const;
  std::vector<CommandOption> optionsOn(Surface surface) const;  // empty if it is closed there
};

// In the order of the help.
std::span<const CommandRow> commandRows();
// Null if there is no such command.
const CommandRow* findCommandRow(std::string_view name);
const CommandRow* findCommandRow(const std::vector<std::string>& words);
// The commands that a master runs for a client with a token. Teams have further ones.
std::vector<std::string_view> commandsForTokens();

}  // namespace cctl

#include "model/commands/command_row.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/split.h"

namespace cctl {

std::string CommandOption::spelling() const {
  std::string text = std::string("--").append(key);
  std::ranges::replace(text, '_', '-');
  return text;
}

bool CommandRow::isOn(Surface surface) const {
  if (surface == Surface::kPlaybook) return playbook != PlayStepKind::kClosed;
  if (role == LeastRole::kNone) return false;
  if (surface == Surface::kApi) return api != ApiSubject::kClosed;
  return remote != RemoteOperands::kClosed && remote != RemoteOperands::kUpload;
}

// The commands in kExceptions either do not deal with services, or must not wait for the registry,
// because they may be run to repair it.
bool CommandRow::seesTeams() const {
  constexpr std::string_view kExceptions[] = {"bootstrap", "exec",   "ping",  "play",
                                              "registry",  "render", "serve", "token"};
  return needs == CommandNeeds::kHosts &&
         !std::ranges::contains(kExceptions, name.substr(0, name.find(' ')));
}

std::vector<CommandOption> CommandRow::optionsOn(Surface surface) const {
  std::vector<CommandOption> offered;
  if (!isOn(surface)) return offered;
  for (const std::string_view key : splitAt(options, " "))
    if (!key.empty())
      offered.push_back({.key = key.substr(0, key.find('=')), .has_value = key.ends_with('=')});
  if (stops_instances) offered.push_back({.key = "allow_degraded"});
  if (reserves) offered.push_back({.key = "overcommit"});
  if (surface == Surface::kRemote) return offered;
  for (const std::string_view key :
       splitAt(surface == Surface::kApi ? not_in_api : not_in_playbook, " "))
    std::erase_if(offered, [&](const CommandOption& one) { return one.key == key; });
  return offered;
}

const CommandRow* findCommandRow(std::string_view name) {
  const std::span<const CommandRow> rows = commandRows();
  const auto found = std::ranges::find(rows, name, &CommandRow::name);
  return found == rows.end() ? nullptr : &*found;
}

const CommandRow* findCommandRow(const std::vector<std::string>& words) {
  const CommandRow* row = findCommandRow(fmt::format("{}", fmt::join(words, " ")));
  return row != nullptr && splitAt(row->name, " ").size() == words.size() ? row : nullptr;
}

std::vector<std::string_view> commandsForTokens() {
  std::vector<std::string_view> names;
  for (const CommandRow& row : commandRows())
    if (row.role != LeastRole::kNone && row.role != LeastRole::kTeam &&
        row.remote != RemoteOperands::kClosed)
      names.push_back(row.name);
  return names;
}

}  // namespace cctl

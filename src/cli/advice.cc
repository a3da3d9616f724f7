#include "cli/advice.h"

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <set>
#include <sstream>

#include "cli/command.h"
#include "cli/remote/dispatch.h"
#include "cli/remote/token_session.h"
#include "model/commands/command_row.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

bool beginsWithCommand(std::string_view text) {
  static const std::vector<Command> table = commandTable();
  const size_t begin = text.find_first_not_of(" \n");  // the line may have been wrapped
  if (begin == 0 || begin == std::string_view::npos) return false;
  text.remove_prefix(begin);
  const std::string_view word =
      text.substr(0, text.find_first_not_of("abcdefghijklmnopqrstuvwxyz-"));
  return word == "-v" || std::ranges::count(table, word, &Command::name) > 0;
}

void markCommandsForSsh(std::string& text) {
  constexpr std::string_view kOpener = "'clusterctl";
  for (size_t at = text.find(kOpener); at != std::string::npos; at = text.find(kOpener, at)) {
    at += kOpener.size();
    const size_t end = text.find('\'', at);
    const std::string quoted = text.substr(at, end - at);
    std::string first;
    std::string second;
    std::istringstream(quoted) >> first >> second;
    if (end == std::string::npos || !beginsWithCommand(quoted) || worksWithToken({first}) ||
        worksWithToken({first, second}) || text.compare(end + 1, 9, " over SSH") == 0)
      continue;
    const CommandRow* row = findCommandRow(first);
    text.insert(end + 1, row != nullptr && row->role == LeastRole::kTeam
                             ? " (unless your token is a team's, ask someone with SSH access)"
                             : " (ask someone with SSH access)");
  }
}

}  // namespace

AdviceIn adviceInResultsOf(const std::string& command) {
  const CommandRow* row = findCommandRow(command);
  if (row == nullptr || row->prints == CommandPrints::kText) return AdviceIn::kAnything;
  return row->prints == CommandPrints::kRecords ? AdviceIn::kQuotes : AdviceIn::kNothing;
}

// The variable may have been set for this command alone, or -i may override it.
Advice::Advice(const std::string& inventory) : uses_token_(isServerSet()) {
  const char* variable = std::getenv("CLUSTERCTL_INVENTORY");
  if (inventory != Globals().inventory ||
      (variable != nullptr && *variable != 0 && inventory != variable))
    option_ = " " + ssh::shellJoin({"-i", inventory});
}

std::string Advice::in(std::string text, AdviceIn where) const {
  constexpr std::string_view kProgram = "clusterctl";
  if (uses_token_ && where == AdviceIn::kAnything) markCommandsForSsh(text);
  if (option_.empty() || where == AdviceIn::kNothing) return text;
  const std::string_view openers = where == AdviceIn::kQuotes ? "'`" : "'` \n";
  for (size_t at = text.find(kProgram); at != std::string::npos; at = text.find(kProgram, at)) {
    const char before = at == 0 ? '\n' : text[at - 1];
    at += kProgram.size();
    if (!openers.contains(before) || !beginsWithCommand(std::string_view(text).substr(at)))
      continue;
    text.insert(at, option_);
    at += option_.size();
  }
  return text;
}

Json Advice::inJson(Json json, bool is_next_step) const {
  static const std::set<std::string> messages = {"error", "problem", "text", "why", "do", "hint"};
  if (option_.empty() || !json.is_structured()) return json;
  for (const auto& one : json.items()) {
    if (one.value().is_string() && (messages.contains(one.key()) || is_next_step))
      one.value() = in(one.value().get<std::string>());
    else if (one.key() != "value" && one.key() != "vars")
      one.value() = inJson(std::move(one.value()), is_next_step || one.key() == "next");
  }
  return json;
}

}  // namespace cctl::cli

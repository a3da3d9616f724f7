#include "cli/version_option.h"

#include <algorithm>

#include "model/commands/command_row.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

// Removes the option and its value, and returns that.
std::string takeVersion(std::vector<std::string>& arguments,
                        std::vector<std::string>::iterator option) {
  const std::string word = std::move(*option);
  const auto next = arguments.erase(option);
  if (word != "--version") return word.substr(word.find('=') + 1);
  if (next == arguments.end() || next->starts_with('-')) return "VERSION";
  std::string value = *next;
  arguments.erase(next);
  return value;
}

}  // namespace

Result<void> checkVersionOption(const CommandShape& command, const ParsedLine& line,
                                std::vector<std::string> arguments) {
  const CommandRow* row = findCommandRow(line.words);
  if (row == nullptr || !row->changes) return {};
  const auto option = std::find_if(std::ranges::find(arguments, line.words.front()),
                                   arguments.end(), [](const std::string& word) {
                                     return word == "--version" || word.starts_with("--version=");
                                   });
  if (option == arguments.end()) return {};
  const std::string version = takeVersion(arguments, option);
  std::vector<std::string> operands = line.operands;
  std::erase(operands, version);
  const std::string service = operands.empty() ? "SERVICE" : operands.front();
  const std::string refusal =
      fmt::format("{} has no option --version, and nothing was done", fmt::join(line.words, " "));
  const auto name = std::ranges::find(arguments, line.words.back());
  if (name != arguments.end() &&
      std::ranges::count(command.arguments, "VERSION", &ArgumentShape::name) > 0 &&
      operands.size() < command.arguments.size()) {
    auto at = std::find(name + 1, arguments.end(), service);
    if (at == arguments.end()) at = arguments.insert(name + 1, service);
    arguments.insert(at + 1, version);
  } else if (command.name == "apply") {
    arguments.insert(arguments.end(), {"--set", fmt::format("{}={}", service, version)});
  } else {
    return fail(Code::kUsage, "{}; remove it, or deploy a version with {}", refusal,
                Advice(line.globals.inventory).in("'clusterctl deploy SERVICE VERSION'"));
  }
  return fail(Code::kUsage, "{}; run 'clusterctl {}'", refusal, ssh::shellJoin(arguments));
}

}  // namespace cctl::cli

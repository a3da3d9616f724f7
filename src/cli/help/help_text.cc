#include "cli/help/help_text.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <nlohmann/json.hpp>
#include <utility>

#include "cli/terminal/wrap.h"
#include "model/core/problem.h"

namespace cctl::cli {
namespace {

constexpr size_t kHelpWidth = 80;
constexpr size_t kOptionColumn = 28;
constexpr size_t kCommandColumn = 15;

bool isProgram(const CommandShape& command) { return command.path == command.name; }

std::string syntaxOf(const OptionShape& option) {
  std::string names = fmt::format("{}", fmt::join(option.names, ", "));
  if (!option.takes_value) return names;
  std::string value = option.help.value_name;
  if (value.empty())
    for (const char c : option.names.back().substr(2))
      value += static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return names + " " + value;
}

std::string syntaxOf(const ArgumentShape& argument) {
  return argument.name + (argument.many ? "..." : "");
}

// Without those that only clusterctl itself passes.
std::vector<OptionShape> optionsForUsers(const CommandShape& command) {
  std::vector<OptionShape> options = command.options;
  std::erase_if(options,
                [](const OptionShape& one) { return one.help.text.starts_with("Internal:"); });
  return options;
}

std::string usageOf(const CommandShape& command) {
  std::string usage = command.path + " [options]";
  for (const ArgumentShape& argument : command.arguments) {
    if (command.needs_separator && &argument == &command.arguments.back()) usage += " --";
    usage += argument.required ? " " + syntaxOf(argument) : " [" + syntaxOf(argument) + "]";
  }
  if (!command.children.empty()) usage += command.runs ? " [COMMAND]" : " COMMAND";
  return usage;
}

// `label`, then `text` wrapped in a column of its own.
std::string hanging(std::string label, size_t column, const std::string& text) {
  std::string out;
  if (label.size() > column) out = std::exchange(label, {}) + "\n";
  for (const std::string& line : wrapWords(withoutBackticks(text), kHelpWidth - column)) {
    label.resize(column, ' ');
    out += std::exchange(label, {}) + line + "\n";
  }
  return out;
}

std::string paragraph(const std::string& text) { return hanging("", 0, text); }

std::string section(const std::string& heading, const std::string& body) {
  return body.empty() ? "" : fmt::format("\n{}:\n{}", heading, body);
}

template <typename Parameter>
std::string parametersText(const std::vector<Parameter>& parameters) {
  std::string text;
  for (const Parameter& one : parameters) {
    const std::string& fallback = one.help.default_value;
    const std::string syntax = "  " + syntaxOf(one);
    text += hanging(syntax.size() + 2 > kOptionColumn ? syntax : syntax + "  ", kOptionColumn,
                    one.help.text + (fallback.empty() ? "" : " (default: " + fallback + ")"));
  }
  return text;
}

// Groups appear in the order of their first command.
std::string commandsText(const CommandShape& parent) {
  std::vector<std::string> groups;
  for (const CommandShape& child : parent.children)
    if (std::count(groups.begin(), groups.end(), child.group) == 0) groups.push_back(child.group);
  std::string text;
  for (const std::string& group : groups) {
    std::string body;
    for (const CommandShape& child : parent.children)
      if (child.group == group) body += hanging("  " + child.name, kCommandColumn, child.summary);
    text += section(group.empty() ? "Commands" : group, body);
  }
  return text;
}

std::string examplesText(const CommandShape& command) {
  std::string text;
  for (const CommandExample& example : command.examples) {
    if (!example.comment.empty()) text += "  # " + example.comment + "\n";
    text += "  " + example.command + "\n";
  }
  return text;
}

std::string commonHelp(const CommandShape& command) {
  return paragraph(command.summary) + "\nUsage: " + usageOf(command) + "\n" +
         (command.description.empty() ? "" : "\n" + paragraph(command.description)) +
         commandsText(command) + section("Arguments", parametersText(command.arguments)) +
         section(isProgram(command) ? "Global options" : "Options",
                 parametersText(optionsForUsers(command))) +
         section("Examples", examplesText(command));
}

std::string detailsHelp(const CommandShape& command) {
  std::string notes;
  for (const std::string& note : command.notes) notes += hanging("  -", 4, note);
  return section("JSON output", hanging("", 2, command.json)) + section("Notes", notes);
}

std::string footerOf(const CommandShape& command, bool omits_details) {
  if (isProgram(command))
    return "\nRun 'clusterctl help COMMAND' for one command, or 'man clusterctl' for all.\n";
  const std::string details = fmt::format("Run 'clusterctl help{}' for more detail.\n",
                                          command.path.substr(command.path.find(' ')));
  return "\n" + (omits_details ? details : "") + "Run 'clusterctl --help' for global options.\n";
}

template <typename Parameter>
Json parametersJson(const std::vector<Parameter>& parameters) {
  Json list = Json::array();
  for (const Parameter& one : parameters)
    list.push_back(
        {{"syntax", syntaxOf(one)}, {"default", one.help.default_value}, {"help", one.help.text}});
  return list;
}

}  // namespace

Result<const CommandShape*> findCommand(const CommandShape& program,
                                        const std::vector<std::string>& words) {
  const CommandShape* command = &program;
  for (const std::string& word : words) {
    std::vector<std::string> names;
    for (const CommandShape& child : command->children) names.push_back(child.name);
    const auto found = std::find(names.begin(), names.end(), word);
    if (found == names.end())
      return fail(Code::kUsage, "help: '{}' has no command \"{}\"; {}", command->path, word,
                  spellingHint(word, names, fmt::format("see '{} --help'", command->path)));
    command = &command->children[static_cast<size_t>(found - names.begin())];
  }
  return command;
}

std::string briefHelp(const CommandShape& command) {
  return commonHelp(command) + footerOf(command, !detailsHelp(command).empty());
}

std::string fullHelp(const CommandShape& command) {
  return commonHelp(command) + detailsHelp(command) + footerOf(command, false);
}

Json helpJson(const CommandShape& command) {
  Json examples = Json::array(), commands = Json::array();
  for (const CommandExample& example : command.examples)
    examples.push_back({{"comment", example.comment}, {"command", example.command}});
  for (const CommandShape& child : command.children) commands.push_back(helpJson(child));
  return {{"name", command.path},
          {"summary", command.summary},
          {"group", command.group},
          {"usage", usageOf(command)},
          {"description", command.description},
          {"runs", command.runs},
          {"arguments", parametersJson(command.arguments)},
          {"options", parametersJson(optionsForUsers(command))},
          {"examples", examples},
          {"json", command.json},
          {"notes", command.notes},
          {"commands", commands}};
}

std::string withoutBackticks(std::string text) {
  std::erase(text, '`');
  return text;
}

}  // namespace cctl::cli

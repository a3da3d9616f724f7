#include <doctest/doctest.h>

#include <sstream>

#include "cli/app.h"
#include "cli/help/help_text.h"
#include "cli/help/reference.h"
#include "cli/terminal/wrap.h"

using namespace cctl;
using namespace cctl::cli;

namespace {

void forEachShape(const CommandShape& shape,
                  const std::function<void(const CommandShape&)>& visit) {
  visit(shape);
  for (const CommandShape& child : shape.children) forEachShape(child, visit);
}

// The arguments of the clusterctl command in a line of shell; empty if it has none.
std::vector<std::string> exampleArguments(const std::string& line) {
  constexpr std::string_view kProgram = "clusterctl ";
  const size_t start = line.starts_with("ssh-keygen") ? std::string::npos : line.find(kProgram);
  if (start == std::string::npos) return {};
  std::vector<std::string> words(1);
  bool quoted = false;
  for (const char c : line.substr(start + kProgram.size())) {
    if (!quoted && std::string_view("|)<>").contains(c)) break;
    if (c == '\'')
      quoted = !quoted;
    else if (c == ' ' && !quoted)
      words.emplace_back();
    else
      words.back() += c;
  }
  std::erase(words, "");
  return words;
}

CommandShape tinyProgram() {
  CommandShape program, command;
  program.name = program.path = "clusterctl";
  command.options = {{{"-o", "--out"}, {"From the table"}, true, {}}};
  command.arguments = {{"NAME", {"Also from the table"}, true, false}};
  for (const std::string name : {"one", "two"}) {
    command.name = name;
    command.path = "clusterctl " + name;
    program.children.push_back(command);
  }
  return program;
}

}  // namespace

TEST_CASE("help: the reference names only existing commands and options") {
  CommandShape program = shapeOf(commandTable());
  CHECK(fmt::format("{}", fmt::join(addReference(program, referenceText()), "\n")) == "");
}

TEST_CASE("help: every command has an example, and every option has a text") {
  forEachShape(shapeOf(commandTable()), [](const CommandShape& command) {
    INFO(command.path, " needs a complete entry in src/cli/help/text");
    CHECK_FALSE(command.summary.empty());
    CHECK_FALSE(command.examples.empty());
    for (const OptionShape& option : command.options) CHECK_FALSE(option.help.text.empty());
    for (const ArgumentShape& argument : command.arguments) CHECK_FALSE(argument.help.text.empty());
  });
}

TEST_CASE("help: every example is a valid command line") {
  const std::vector<Command> table = commandTable();
  size_t checked = 0;
  forEachShape(shapeOf(table), [&](const CommandShape& command) {
    for (const CommandExample& example : command.examples) {
      const std::vector<std::string> arguments = exampleArguments(example.command);
      if (arguments.empty()) continue;
      const auto parsed = parseCommandLine(table, arguments);
      CHECK_MESSAGE((parsed && parsed->run), example.command);
      ++checked;
    }
  });
  CHECK(checked > table.size());
}

TEST_CASE("help: every page fits 80 columns") {
  forEachShape(shapeOf(commandTable()), [](const CommandShape& command) {
    std::istringstream lines(fullHelp(command));
    for (std::string line; std::getline(lines, line);) CHECK_MESSAGE(widthOf(line) <= 80, line);
  });
}

TEST_CASE("help: an entry replaces the texts of the table and can be reused") {
  CommandShape program = tinyProgram();
  CHECK(addReference(program,
                     "== one\nFirst\nline.\n-- options\n--out FILE (default: a.txt)\n  Write `it`\n"
                     "  there.\n-- examples\n# Why\nclusterctl one x\n-- json\n`a, b`\n"
                     "-- notes\n- Short.\n- Two\n  lines.\n\n== two\n-- json as one\n")
            .empty());
  const CommandShape& one = program.children[0];
  CHECK(one.description == "First line.");
  CHECK(one.notes == std::vector<std::string>{"Short.", "Two lines."});
  CHECK(program.children[1].json == "`a, b`");
  const std::string help = briefHelp(one);
  for (const char* part : {"Usage: clusterctl one [options] NAME\n", "Also from the table\n",
                           "  -o, --out FILE            Write it there. (default: a.txt)\n",
                           "  # Why\n  clusterctl one x\n", "'clusterctl help one'"})
    CHECK_MESSAGE(help.contains(part), part);
  CHECK(!help.contains("Two lines."));
  CHECK(fullHelp(one).contains("  - Two lines.\n"));
}

TEST_CASE("help: mistakes in the reference are reported") {
  for (const char* text :
       {"text before an entry\n", "== three\n", "== one\n-- options\n--in X\n", "== one\n-- nots\n",
        "== one\n-- json as two\n", "== one\n-- notes\nx\n"}) {
    CommandShape program = tinyProgram();
    CHECK_MESSAGE(addReference(program, text).size() == 1, text);
  }
}

#include <doctest/doctest.h>

#include "base/split.h"
#include "cli/app.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "model/commands/command_row.h"
#include "model/core/habits.h"
#include "serve/api/actions.h"
#include "serve/api/remote_command.h"

using namespace cctl;
using namespace cctl::cli;

namespace {

Result<ParsedLine> parse(std::vector<std::string> arguments) {
  return parseCommandLine(commandTable(), arguments);
}

std::string problem(std::vector<std::string> arguments) {
  const auto parsed = parse(std::move(arguments));
  REQUIRE_FALSE(parsed);
  CHECK(parsed.error().code == Code::kUsage);
  return parsed.error().message;
}

bool has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

}  // namespace

TEST_CASE("global options are taken before and after the command") {
  for (const auto& arguments : {std::vector<std::string>{"-i", "x", "-o", "json", "status"},
                                std::vector<std::string>{"status", "-i", "x", "-o", "json"}}) {
    const auto parsed = parse(arguments);
    REQUIRE(parsed);
    CHECK(parsed->globals.inventory == "x");
    CHECK(parsed->globals.output == OutputFormat::kJson);
    CHECK(parsed->run);
  }
}

TEST_CASE("the format that was asked for is known also when something else is wrong") {
  for (const auto& arguments :
       {std::vector<std::string>{"deplyo", "-o", "json"},
        std::vector<std::string>{"rollback", "-ojson"},
        std::vector<std::string>{"status", "--forks", "0", "--output=json"}}) {
    OutputFormat output = OutputFormat::kText;
    CHECK_FALSE(parseCommandLine(commandTable(), arguments, &output));
    CHECK(output == OutputFormat::kJson);
  }
}

TEST_CASE("mistakes name the nearest command or option") {
  CHECK(has(problem({"deplyo", "a", "1"}), "\"deploy\""));
  CHECK(has(problem({"status", "--dry-rum"}), "--dry-run"));
  CHECK(has(problem({"deploy", "a", "1", "--skip-unreachabel"}), "--skip-unreachable"));
  CHECK(has(problem({"release", "ad", "a", "1", "x"}), "\"add\""));
  CHECK(has(problem({"release"}), "add, build, list, show"));
  CHECK(has(problem({"validate", "too", "much"}), "unexpected argument \"too\""));
  CHECK(has(problem({"rollback"}), "SERVICE"));
  CHECK(has(problem({"--forks", "0", "status"}), "forks"));
  CHECK(has(problem({"-o", "xml", "status"}), "xml"));
}

TEST_CASE("of a global option that is given twice the last counts, another is told of") {
  const auto parsed = parse({"-i", "a", "-l", "x", "status", "-i", "b", "--limit", "y"});
  REQUIRE(parsed);
  CHECK(parsed->globals.inventory == "b");
  CHECK(parsed->globals.limit == "y");
  CHECK(parse({"--dry-run", "status", "--dry-run"})->globals.dry_run);
  CHECK(problem({"migrate", "a/0", "--to", "x", "--to", "y"}) == "--to was given more than once");
}

TEST_CASE("help never runs anything, for every command") {
  CHECK(has(parse({"--help"})->text, "deploy"));
  CHECK(has(parse({"--help"})->text, "Usage: clusterctl [options]"));
  CHECK(has(parse({"--help"})->text, "-o, --output FORMAT"));
  CHECK(has(parse({"--help"})->text, "-y, --yes  "));
  CHECK(has(parse({"release", "add", "--help"})->text,
            "Usage: clusterctl release add [options] SERVICE VERSION [PATH]"));
  for (const Command& command : commandTable()) {
    const auto parsed = parse({command.name, "--help"});
    REQUIRE(parsed);
    CHECK_FALSE(parsed->run);
    CHECK_FALSE(parsed->text.empty());
  }
}

TEST_CASE("an empty value is a variable that is not set, never \"all\"") {
  for (const std::vector<std::string>& arguments :
       {std::vector<std::string>{"restart", "web", "--host", ""},
        {"restart", "web", "--host="},
        {"apply", ""},
        {"--limit", "", "status"},
        {"release", "prune", ""},
        {"exec", "", "--", "true"}})
    CHECK_MESSAGE(has(problem(arguments), "is empty"),
                  fmt::format("{}", fmt::join(arguments, " ")));
  CHECK(has(problem({"restart", "--limit=", "web"}), "--limit is empty"));
  CHECK(has(problem({"--limit=", "status"}), "--limit is empty"));
  CHECK(parse({"exec", "h", "--", "printf", ""})->run);
  CHECK(parse({"exec", "h", "--", "x", "--y="})->run);
}

TEST_CASE("words after -- belong to the remote command") {
  CHECK(parse({"exec", "host1", "--", "ls", "-la", "--help"})->run);
  CHECK(parse({"exec", "host1", "--", "true"})->run);
  CHECK(has(problem({"exec", "host1", "ls", "-la"}), "put --"));
}

TEST_CASE("exit codes are those of the manual") {
  CHECK(exitCodeOf(Code::kUsage) == 64);
  CHECK(exitCodeOf(Code::kBadInput) == 65);
  CHECK(exitCodeOf(Code::kRefused) == 77);
  CHECK(exitCodeOf(Code::kLocked) == 6);
  CHECK(exitCodeOf(Code::kNoQuorum) == 8);
  CHECK(exitCodeOf(Code::kCancelled) == 130);
  CHECK(exitCodeOf(Code::kNoSpace) == 1);
}

TEST_CASE("bytes from hosts cannot drive the terminal") {
  CHECK(cli::printable("a\x1b[2Jb\r\n\tc\x7f") == "a\\x1b[2Jb\\x0d\n\tc\\x7f");
  // Those of eight bits, in UTF-8 and alone; what other characters are made of stays.
  CHECK(cli::printable("\xc2\x9b"
                       "31mred \x9b") == "\\xc2\\x9b31mred \\x9b");
  CHECK(cli::printable("na\xc3\xafve \xe2\x80\x94 \xf0\x9f\x98\x80") ==
        "na\xc3\xafve \xe2\x80\x94 \xf0\x9f\x98\x80");
  CHECK(printableLine("a\nb\tc\x1b") == "a\\x0ab\\x09c\\x1b");
}

TEST_CASE("a table pads by characters, not bytes, and leaves no blanks at line ends") {
  Table table({"A", "B"});
  table.add({"é", "x"});
  table.add({"longer", ""});
  CHECK(table.text(Painter(false)) == "A       B\né       x\nlonger\n");
}

TEST_CASE("failures show all that the host could tell") {
  ops::InstanceFailure failure{
      {ServiceName("s"), 0}, HostName("h"), "not ready", "connection refused", {}};
  failure.exit.emplace();
  failure.exit->exit_status = 3;
  failure.exit->last_lines = {"boom"};
  const std::string text = failureText(failure);
  for (const char* part : {"s/0 on h: not ready", "connection refused", "exit status 3", "boom"})
    CHECK(has(text, part));
}

TEST_CASE("hosts that failed: unreachable only when all of them are") {
  const auto code = [](const std::vector<Code>& codes) {
    ops::HostErrors errors;
    for (const Code one : codes)
      errors.emplace(HostName("h" + std::to_string(errors.size())), Error{one, "x"});
    return errorsExitCode(errors);
  };
  CHECK(code({}) == kExitOk);
  CHECK(code({Code::kUnreachable}) == kExitUnreachable);
  CHECK(code({Code::kUnreachable, Code::kNoSpace, Code::kUnreachable}) == kExitFailed);
  CHECK(code({Code::kNoSpace, Code::kCancelled}) == kExitInterrupted);
}

TEST_CASE("--version after a changing command is an error that shows the right line") {
  for (const std::string version : {"1.2", "0", "false", "82e1a37"}) {
    const std::string line = "'clusterctl deploy web " + version + "'";
    CHECK(has(problem({"deploy", "web", "--version=" + version}), line));
    CHECK(has(problem({"deploy", "web", "--version", version}), line));
    CHECK(has(problem({"deploy", "--version", version, "web"}), line));
  }
  CHECK(has(problem({"-i", "x", "rollback", "web", "--dry-run", "--version=1"}),
            "'clusterctl -i x rollback web 1 --dry-run'"));
  CHECK(has(problem({"release", "add", "web", "dist", "--version=1"}), "release add web 1 dist"));
  CHECK(has(problem({"release", "push", "web", "--version=1"}), "release push web 1"));
  CHECK(has(problem({"apply", "web", "--version=1"}), "--set web=1"));
  CHECK(has(problem({"restart", "web", "--version"}), "nothing was done"));
  CHECK(parse({"status", "--version"})->text == parse({"--version"})->text);
  CHECK(parse({"run", "web", "--version=1", "--", "sh", "--version"})->run);
}

TEST_CASE("the verbs of other tools get hints whose commands parse") {
  const std::vector<Command> table = commandTable();
  for (const Habit& habit : allHabits()) {
    INFO(std::string(habit.hint));
    if (habit.place == "clusterctl")
      for (const std::string_view word : splitAt(habit.words, " "))
        CHECK(std::ranges::count(table, word, &Command::name) == 0);
    for (const std::string_view quoted : splitAt(habit.hint, "'"))
      if (const auto words = splitAt(quoted, " "); words[0] == "clusterctl")
        CHECK(parse(std::vector<std::string>(words.begin() + 1, words.end())));
  }
  CHECK(has(problem({"-i", "x", "ps", "-a"}), "'clusterctl -i x status'"));
  CHECK(has(problem({"restore", "web"}), "data restore"));
  CHECK(has(problem({"app", "exec"}), "the verb comes first"));
  CHECK(has(problem({"rollout", "status", "web"}), "history"));
  CHECK(has(problem({"token", "create"}), "token add"));
  CHECK(has(problem({"run", "web", "env"}), "run SERVICE --"));
  CHECK(has(problem({"exec", "-it", "web", "--", "sh"}), "--inside --tty"));
}

TEST_CASE("the API and remote commands take every flag of deploy and rollback") {
  for (const char* command : {"deploy", "rollback"})
    for (const CommandOption& flag : findCommandRow(command)->optionsOn(Surface::kPlaybook)) {
      serve::Parameters parameters;
      REQUIRE(parameters.add(std::string(flag.key), "true"));
      const auto call =
          serve::commandForAction(serve::ActionSubject::kService, "web", command, parameters)
              .value();
      CHECK(serve::checkRemoteCommand(call));
      CHECK(parse({command, "web", call.options.at(0)}));
    }
}

#include "cli/app.h"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/version.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/help/help_text.h"
#include "cli/help/reference.h"
#include "cli/leave.h"
#include "cli/remote/dispatch.h"
#include "cli/remote/token_session.h"
#include "cli/terminal/output.h"
#include "cli/version_option.h"
#include "model/commands/command_row.h"
#include "model/core/habits.h"
#include "model/core/problem.h"
#include "ops/artifacts/throttle.h"
#include "transport/shell_quote.h"

namespace cctl::cli {
namespace {

// "--lock-wait" → "CLUSTERCTL_LOCK_WAIT"
std::string variableOf(const std::string& option) {
  std::string name = "CLUSTERCTL_";
  for (const char c : option.substr(2))
    name += c == '-' ? '_' : static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
  return name;
}

void addGlobals(CLI::App& app, Globals& globals, std::string& output) {
  // Of several the last counts: one that is typed after what an alias or a script gives.
  const auto option = [&](const std::string& names, const std::string& long_name, auto& value) {
    return app.add_option(names, value)
        ->envname(variableOf(long_name))
        ->multi_option_policy(CLI::MultiOptionPolicy::TakeLast);
  };
  const auto flag = [&](const std::string& names, const std::string& long_name, auto& value) {
    return app.add_flag(names, value)->envname(variableOf(long_name));
  };
  // First, since they are understood in this order: mistakes in the others are told in its format.
  option("-o,--output", "--output", output)->check(CLI::IsMember({"text", "json", "jsonl"}));
  option("-i,--inventory", "--inventory", globals.inventory);
  option("-l,--limit", "--limit", globals.limit);
  option("--forks", "--forks", globals.forks)->check(CLI::Range(1, 4096));
  flag("--dry-run,--check", "--dry-run", globals.dry_run);
  flag("--diff", "--diff", globals.diff);
  flag("-y,--yes", "--yes", globals.yes);
  flag("--accept-new", "--accept-new", globals.accept_new);
  option("--timeout", "--timeout", globals.timeout);
  option("--lock-wait", "--lock-wait", globals.lock_wait);
  option("--bwlimit", "--bwlimit", globals.bwlimit);
  flag("-q,--quiet", "--quiet", globals.quiet);
  flag("-v,--verbose", "--verbose", globals.verbose);
  flag("--wide", "--wide", globals.wide);
  option("--color", "--color", globals.colour)->check(CLI::IsMember({"auto", "always", "never"}));
}

struct Registered {
  const Command* command;
  CLI::App* app;
  Run run;
  std::vector<Registered> children;
};

const CommandRow* rowOfCommand(const CLI::App& parent, const Command& command) {
  return findCommandRow(parent.get_parent() == nullptr ? command.name
                                                       : parent.get_name() + " " + command.name);
}

Run withOvercommit(CLI::App& app, Run run) {
  const auto allows = std::make_shared<bool>(false);
  app.add_flag("--overcommit", *allows);
  return [allows, run = std::move(run)](Context& context) {
    context.allowOvercommit(*allows);
    return run(context);
  };
}

Run withAllowDegraded(CLI::App& app, Run run) {
  const auto allows = std::make_shared<bool>(false);
  app.add_flag("--allow-degraded", *allows);
  return [allows, run = std::move(run)](Context& context) {
    context.allowDegraded(*allows);
    return run(context);
  };
}

std::vector<Registered> registerAll(CLI::App& parent, const std::vector<Command>& table) {
  std::vector<Registered> all;
  for (const Command& command : table) {
    CLI::App* app = parent.add_subcommand(command.name, command.summary);
    app->fallthrough();
    app->allow_extras();
    Registered registered{&command, app, {}, {}};
    if (command.define) registered.run = command.define(*app);
    const CommandRow* row = rowOfCommand(parent, command);
    if (row != nullptr && row->reserves)
      registered.run = withOvercommit(*app, std::move(registered.run));
    if (row != nullptr && row->stops_instances)
      registered.run = withAllowDegraded(*app, std::move(registered.run));
    if (row != nullptr && row->seesTeams() && registered.run)
      registered.run = [run = std::move(registered.run)](Context& context) {
        context.includeTeams();
        return run(context);
      };
    if (command.only_looks)
      registered.run = [run = std::move(registered.run)](Context& context) {
        context.doWithoutBadManifests();
        return run(context);
      };
    registered.children = registerAll(*app, command.children);
    all.push_back(std::move(registered));
  }
  // Behind the first, a word is an argument: a service may be called like a command.
  parent.require_subcommand(0, 1);
  return all;
}

const Registered* parsedOne(const std::vector<Registered>& all) {
  for (const Registered& one : all)
    if (one.app->parsed()) return &one;
  return nullptr;
}

std::vector<std::string> optionNames(const CLI::App* app) {
  std::vector<std::string> names;
  for (; app != nullptr; app = app->get_parent())
    for (const CLI::Option* option : app->get_options())
      for (const std::string& name : option->get_lnames()) names.push_back("--" + name);
  return names;
}

// CLI11 reports an unknown command as a missing one, and what is too much in reverse order.
Error unexpected(const CLI::App& app, const std::vector<std::string>& extras,
                 const std::vector<std::string>& commands) {
  const std::string& word = extras.front();
  const std::string where = app.get_parent() == nullptr ? "" : fmt::format("{}: ", app.get_name());
  const std::vector<std::string> known = optionNames(&app);
  if (std::find(known.begin(), known.end(), word) != known.end())
    return {Code::kUsage, fmt::format("{} belongs behind '{}'", word, app.get_name())};
  if (word.size() > 1 && word[0] == '-')
    return {Code::kUsage, fmt::format("{}unknown option {}; {}", where, word,
                                      spellingHint(word, optionNames(&app), "see --help"))};
  if (!commands.empty())
    return {Code::kUsage, fmt::format("{}unknown command \"{}\"; {}", where, word,
                                      habitHint(app.get_name(), word,
                                                spellingHint(word, commands, "see --help")))};
  return {Code::kUsage, fmt::format("{}unexpected argument \"{}\"; see 'clusterctl {} --help'",
                                    where, word, app.get_name())};
}

std::vector<std::string> namesOf(const std::vector<Registered>& all) {
  std::vector<std::string> names;
  for (const Registered& one : all) names.push_back(one.command->name);
  return names;
}

// What was not understood. CLI11 counts the "--" itself among it.
std::vector<std::string> extrasOf(const CLI::App& app) {
  std::vector<std::string> extras = app.remaining();
  std::erase(extras, "--");
  return extras;
}

// The innermost command that was named.
Result<Run> chosen(const CLI::App& app, const std::vector<Registered>& all) {
  const Registered* one = parsedOne(all);
  const std::vector<std::string> extras = extrasOf(app);
  if (one == nullptr) {
    if (!extras.empty()) return fail(unexpected(app, extras, namesOf(all)));
    return Run{};
  }
  // What a child did not understand falls through to here.
  if (!extras.empty()) {
    const bool chose_child = parsedOne(one->children) != nullptr;
    return fail(unexpected(*one->app, extras,
                           chose_child ? std::vector<std::string>{} : namesOf(one->children)));
  }
  if (!one->children.empty()) {
    CCTL_TRY(Run run, chosen(*one->app, one->children));
    if (!run && one->run) return one->run;
    if (!run)
      return fail(Code::kUsage, "say what to do with '{}': {}", one->command->name,
                  fmt::join(namesOf(one->children), ", "));
    return run;
  }
  const std::vector<std::string> own = extrasOf(*one->app);
  if (!own.empty()) return fail(unexpected(*one->app, own, {}));
  return one->run;
}

// Without it, options of the remote command would be taken for ours: exec web1 ls -la.
Result<void> checkSeparator(const std::vector<Registered>& all,
                            const std::vector<std::string>& arguments) {
  const Registered* one = parsedOne(all);
  if (one == nullptr || !one->command->needs_separator) return {};
  if (std::find(arguments.begin(), arguments.end(), "--") != arguments.end()) return {};
  return fail(Code::kUsage, "{}: put -- in front of the command: clusterctl {} {} -- CMD",
              one->command->name, one->command->name,
              one->command->name == "exec" ? "HOSTS" : "SERVICE");
}

// In "app logs" and "rollout status", CLI11 finds a command after the unknown word.
Result<void> checkLeadingHabit(const CLI::App& app, const std::vector<Registered>& all,
                               const std::vector<std::string>& arguments) {
  const Registered* one = parsedOne(all);
  const std::vector<std::string> extras = extrasOf(app);
  if (one == nullptr || extras.empty() || habitHint(app.get_name(), extras[0], "").empty() ||
      std::ranges::find(arguments, one->command->name) < std::ranges::find(arguments, extras[0]))
    return {};
  return fail(unexpected(app, extras, namesOf(all)));
}

// Docker's -it would name the inventory "t".
Result<void> checkTerminalHabit(const ParsedLine& line, const std::vector<std::string>& arguments) {
  if (line.words.empty() || (line.words[0] != "run" && line.words[0] != "exec")) return {};
  for (const std::string& word : arguments) {
    if (word == "--") break;
    if (word == "-it" || word == "-ti")
      return fail(Code::kUsage, "{}: unknown option {}; {}", line.words[0], word,
                  habitHint("clusterctl", "shell", ""));
  }
  return {};
}

// Words that are passed on as they are.
bool mayBeEmpty(const CLI::Option& option) {
  return option.get_name(true) == "CMD" || option.get_name(true) == "WORDS";
}

Error emptyValue(const std::string& name) {
  return {Code::kUsage, name + " is empty; is a variable of a script not set?"};
}

// Of --host=$HOST. CLI11 would take the next word for its value.
Result<void> checkAssignments(const std::vector<std::string>& arguments) {
  for (const std::string& argument : arguments) {
    if (argument == "--") break;
    if (argument.starts_with("--") && argument.find('=') == argument.size() - 1)
      return fail(emptyValue(argument.substr(0, argument.size() - 1)));
  }
  return {};
}

// To take "" for what is left out would do to all what was meant for one: restart --host "$HOST".
Result<void> checkEmptyValues(const CLI::App& app) {
  for (const CLI::Option* option : app.get_options()) {
    const std::vector<std::string>& values = option->results();
    if (!mayBeEmpty(*option) && std::find(values.begin(), values.end(), "") != values.end())
      return fail(emptyValue(option->get_name()));
  }
  for (const CLI::App* command : app.get_subcommands()) CCTL_CHECK(checkEmptyValues(*command));
  return {};
}

constexpr char kHostAsLimit[] = "LIMIT";

void addCommandParts(const CLI::App& command, ParsedLine& parsed) {
  parsed.words.push_back(command.get_name());
  for (const CLI::Option* option : command.get_options()) {
    if (option->count() == 0) continue;
    if (option->get_type_name() == kHostAsLimit) parsed.globals.limit = option->results().back();
    if (option->get_group() == kClientOptions) continue;
    const std::vector<std::string>& values = option->results();
    if (option->get_positional())
      parsed.operands.insert(parsed.operands.end(), values.begin(), values.end());
    else if (option->get_items_expected_max() > 0)
      for (const std::string& value : values)
        parsed.options.push_back(option->get_name() + "=" + value);
    else if (option->as<bool>())
      parsed.options.push_back(option->get_name());
  }
}

constexpr const char* kAbout = "Run services on many Linux hosts over SSH";

std::vector<Registered> buildApp(CLI::App& app, const std::vector<Command>& table, Globals& globals,
                                 std::string& output) {
  app.allow_extras();
  app.add_flag("--version");
  addGlobals(app, globals, output);
  return registerAll(app, table);
}

// "{text,json,jsonl}" → those three
std::vector<std::string> choicesOf(const CLI::Option& option) {
  const std::string type = option.get_type_name();
  const size_t open = type.find('{'), close = type.find('}');
  if (open == std::string::npos || close == std::string::npos) return {};
  return CLI::detail::split(type.substr(open + 1, close - open - 1), ',');
}

CommandShape shapeOf(const CLI::App& app, const std::string& path,
                     const std::vector<Registered>& children) {
  CommandShape shape;
  shape.name = app.get_name();
  shape.path = path;
  shape.summary = app.get_description();
  for (const CLI::Option* option : app.get_options()) {
    if (option == app.get_help_ptr()) continue;
    const ParameterHelp help{option->get_description()};
    if (option->get_positional()) {
      shape.arguments.push_back(
          {option->get_name(true), help, option->get_required(),
           option->get_expected_max() == CLI::detail::expected_max_vector_size});
      continue;
    }
    OptionShape one{{}, help, option->get_items_expected_max() > 0, choicesOf(*option)};
    for (const std::string& name : option->get_snames()) one.names.push_back("-" + name);
    for (const std::string& name : option->get_lnames()) one.names.push_back("--" + name);
    shape.options.push_back(std::move(one));
  }
  for (const Registered& one : children) {
    CommandShape child = shapeOf(*one.app, path + " " + one.command->name, one.children);
    child.group = one.command->group;
    child.runs = static_cast<bool>(one.command->define);
    child.needs_separator = one.command->needs_separator;
    shape.children.push_back(std::move(child));
  }
  return shape;
}

CommandShape programShape(const CLI::App& app, const std::vector<Registered>& all) {
  CommandShape shape = shapeOf(app, app.get_name(), all);
  shape.options.push_back({{"-h", "--help"}, {"Show the help of a command."}, false, {}});
  constexpr std::string_view kPlaceholder = "{{commands_for_tokens}}";
  std::string text(referenceText());
  text.replace(text.find(kPlaceholder), kPlaceholder.size(),
               fmt::format("`{}`", fmt::join(commandsForTokens(), "`, `")));
  (void)addReference(shape, text);  // a unit test checks that it has no problems
  return shape;
}

// Of the innermost command that was named.
Result<std::string> helpOf(const CLI::App& app, const std::vector<Registered>& all) {
  std::vector<std::string> words;
  for (const Registered* one = parsedOne(all); one != nullptr; one = parsedOne(one->children))
    words.push_back(one->command->name);
  const CommandShape program = programShape(app, all);
  CCTL_TRY(const CommandShape* command, findCommand(program, words));
  return briefHelp(*command);
}

std::string typedText(const std::vector<std::string>& arguments) {
  return "clusterctl " + ssh::shellJoin(arguments);
}

Result<void> limitUploads(const std::string& bwlimit) {
  if (bwlimit.empty()) return {};
  const Result<uint64_t> rate = parseSize(bwlimit);
  if (!rate || *rate < 1024)
    return fail(Code::kUsage, "--bwlimit {}: expected bytes per second, at least 1K, such as 2M",
                bwlimit);
  ops::uploadThrottle().setRate(*rate);
  return {};
}

void unprotectOperands(CLI::App& app) {
  for (CLI::Option* option : app.get_options())
    if (option->get_positional())
      option->transform([](const std::string& word) { return word.substr(0, word.find('\0')); });
  for (CLI::App* command : app.get_subcommands({})) unprotectOperands(*command);
}

// CLI11 reads "[a,b]" as two values, and so would rewrite the command "[ -e file ]". A final NUL
// prevents that for the words after "--".
std::vector<std::string> protectBrackets(CLI::App& app, std::vector<std::string> arguments) {
  bool has_any = false;
  for (auto word = std::ranges::find(arguments, "--"); word != arguments.end(); ++word) {
    if (!word->starts_with('[')) continue;
    word->push_back('\0');
    has_any = true;
  }
  if (has_any) unprotectOperands(app);
  return arguments;
}

Result<ParsedLine> parseLine(const std::vector<Command>& table,
                             const std::vector<std::string>& arguments, std::string& output);

// CLI11 would take the words after "--" in `start JOB --now -- WORDS` for further targets, so they
// become --arguments. Without a target before it, "--" only ends the options.
std::vector<std::string> withRunArguments(const std::vector<Command>& table,
                                          const std::vector<std::string>& arguments) {
  const auto separator = std::ranges::find(arguments, "--");
  std::vector<std::string> line(arguments.begin(), separator);
  if (separator == arguments.end() || !std::ranges::contains(line, "--now")) return arguments;
  std::string output;
  const Result<ParsedLine> before = parseLine(table, line, output);
  if (!before || before->operands.empty() || before->words.front() != "start") return arguments;
  line.push_back("--arguments=" + dumpJson(std::vector(separator + 1, arguments.end())));
  return line;
}

Result<ParsedLine> parseLine(const std::vector<Command>& table,
                             const std::vector<std::string>& arguments, std::string& output) {
  CLI::App app(kAbout, "clusterctl");
  ParsedLine parsed;
  const std::vector<Registered> all = buildApp(app, table, parsed.globals, output);
  std::vector<std::string> reversed = protectBrackets(app, withRunArguments(table, arguments));
  std::ranges::reverse(reversed);
  std::string missing;  // a required argument
  try {
    app.parse(reversed);
  } catch (const CLI::CallForHelp&) {
    CCTL_TRY(parsed.text, helpOf(app, all));
    return parsed;
  } catch (const CLI::RequiredError& error) {
    missing = error.what();
  } catch (const CLI::ArgumentMismatch& mismatch) {
    const std::string text = mismatch.what();
    const size_t twice = text.find(": At Most 1 required");
    if (twice == std::string::npos) return fail(Code::kUsage, "{}", text);
    return fail(Code::kUsage, "{} was given more than once", text.substr(0, twice));
  } catch (const CLI::Error& error) {
    return fail(Code::kUsage, "{}", error.what());
  }
  for (const Registered* one = parsedOne(all); one != nullptr; one = parsedOne(one->children))
    addCommandParts(*one->app, parsed);
  if (app.count("--version") > 0) {
    const CommandShape program = programShape(app, all);
    CCTL_TRY(const CommandShape* command, findCommand(program, parsed.words));
    CCTL_CHECK(checkVersionOption(*command, parsed, arguments));
    parsed.text = fmt::format("clusterctl {}\n", kVersion);
    return parsed;
  }
  const auto with_inventory = [&](const Error& error) {
    return Error{error.code, Advice(parsed.globals.inventory).in(error.message)};
  };
  CCTL_CHECK(checkLeadingHabit(app, all, arguments).transform_error(with_inventory));
  CCTL_CHECK(checkTerminalHabit(parsed, arguments));
  if (!missing.empty()) return fail(Code::kUsage, "{}", missing);
  CCTL_TRY(parsed.run, chosen(app, all).transform_error(with_inventory));
  CCTL_CHECK(checkSeparator(all, arguments));
  CCTL_CHECK(checkEmptyValues(app));
  parsed.globals.has_lock_wait = app.count("--lock-wait") > 0;
  // Nothing at all is a question; options alone are a script's mistake.
  if (!parsed.run && !arguments.empty())
    return fail(Code::kUsage, "there is no command in this; see 'clusterctl --help'");
  if (!parsed.run) {
    CCTL_TRY(parsed.text, helpOf(app, all));
  }
  return parsed;
}

}  // namespace

Result<ParsedLine> parseCommandLine(const std::vector<Command>& table,
                                    const std::vector<std::string>& arguments,
                                    OutputFormat* output) {
  std::string asked = "text";
  auto parsed = parseLine(table, arguments, asked);
  if (auto assigned = checkAssignments(arguments); !assigned)
    parsed = fail(std::move(assigned).error());
  if (parsed) parsed->globals.output = outputFormatNamed(asked);
  if (output != nullptr) *output = outputFormatNamed(asked);
  return parsed;
}

void addHostAsLimit(CLI::App& app) {
  app.add_option("--host")->group(kClientOptions)->type_name(kHostAsLimit);
}

CommandShape shapeOf(const std::vector<Command>& table) {
  CLI::App app(kAbout, "clusterctl");
  Globals globals;
  std::string output;
  const std::vector<Registered> all = buildApp(app, table, globals, output);
  return programShape(app, all);
}

Json errorJson(const Error& error) {
  return {{"format", 1}, {"error", error.message}, {"exit", exitCodeOf(error.code)}};
}

int reportResult(Context& context, const Result<int>& code) {
  if (code) return context.exitCodeFor(*code);
  Error error = code.error();
  // Members that were not waited for any more are not missing.
  if (error.code == Code::kNoQuorum && context.cancel().cancelled())
    error = {Code::kCancelled, "interrupted"};
  error.message = context.advice().in(error.message);
  context.progress().finish();
  tell(stderr,
       context.painter().paint(Style::kBad, "clusterctl: " + printable(error.message)) + "\n");
  if (context.json()) context.printJsonLine(errorJson(error));
  return exitCodeOf(error.code);
}

int runCommandLine(const std::vector<std::string>& arguments, const ops::ShimImage& shim,
                   CancelToken& cancel, const StepHook& on_step, Backend* backend) {
  OutputFormat output = OutputFormat::kText;
  auto parsed = parseCommandLine(commandTable(), arguments, &output);
  if (!parsed) {
    tell(stderr, fmt::format("clusterctl: {}\n", printable(parsed.error().message)));
    if (output != OutputFormat::kText)
      putResult(jsonWithoutC1(dumpJson(errorJson(parsed.error()))) + "\n");
    return exitCodeOf(parsed.error().code);
  }
  if (!parsed->run) {
    putResult(parsed->text);
    return arguments.empty() ? kExitUsage : kExitOk;
  }
  if (output != OutputFormat::kText)
    setLastWords(dumpJson(errorJson({Code::kCancelled, "interrupted again, and left at once"})) +
                 "\n");
  Context context(parsed->globals, typedText(arguments), shim, cancel, on_step, backend);
  context.setAdviceIn(adviceInResultsOf(parsed->words.front()));
  return reportResult(context, limitUploads(parsed->globals.bwlimit).and_then([&] {
    return backend == nullptr && isServerSet() ? runWithServer(context, *parsed)
                                               : parsed->run(context);
  }));
}

}  // namespace cctl::cli

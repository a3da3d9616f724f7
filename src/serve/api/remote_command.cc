#include "serve/api/remote_command.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/split.h"
#include "base/stored_format.h"
#include "base/typed_time.h"
#include "model/config/master_service.h"
#include "model/core/release_tree.h"

namespace cctl::serve {
namespace {

constexpr int kRemoteCommandFormat = 1;
constexpr size_t kLongestRemoteCommand = 4'000;
constexpr size_t kLongestCiJob = 500;

const CommandRow* findRemoteRow(const std::vector<std::string>& words) {
  const CommandRow* row = findCommandRow(words);
  return row != nullptr && row->isOn(Surface::kRemote) ? row : nullptr;
}

Result<std::string> keyOfRemoteOption(const CommandRow& row, const std::string& option) {
  const std::string name = option.substr(0, option.find('='));
  const std::vector<CommandOption> offered = row.optionsOn(Surface::kRemote);
  const auto found = std::ranges::find_if(offered, [&](const CommandOption& one) {
    return one.spelling() == name && one.has_value == (name != option);
  });
  if (found == offered.end())
    return fail(Code::kUsage, "'{} {}' needs SSH, and does not work through a master", row.name,
                name);
  if (option.size() == name.size() + 1) return fail(Code::kUsage, "{} is empty", name);
  return std::string(found->key);
}

Result<std::vector<Target>> targetsOfOperands(const CommandRow& row,
                                              std::vector<std::string> operands) {
  if (row.remote == RemoteOperands::kServiceAndVersion && operands.size() == 2) {
    CCTL_CHECK(parseVersion(operands.back()));
    operands.pop_back();
  }
  if (row.remote == RemoteOperands::kServiceAndCount && operands.size() == 2) operands.pop_back();
  if (row.remote == RemoteOperands::kServiceAndCommand && !operands.empty()) operands.resize(1);
  if (row.remote == RemoteOperands::kSignalAndTargets && !operands.empty())
    operands.erase(operands.begin());
  else if (row.remote != RemoteOperands::kTargets &&
           row.remote != RemoteOperands::kHostOrInstance &&
           operands.size() > (row.remote == RemoteOperands::kNone ? 0U : 1U))
    return fail(Code::kUsage, "{} has too many arguments", row.name);
  if (row.remote == RemoteOperands::kWord) operands.clear();
  if (row.remote == RemoteOperands::kHostOrInstance)
    std::erase_if(operands, [](const auto& one) { return !one.contains('/'); });
  std::vector<Target> targets;
  for (const std::string& operand : operands) {
    CCTL_TRY(targets.emplace_back(), parseTarget(operand));
  }
  return targets;
}

Json remoteCommandJson(const RemoteCommand& command) {
  const CommandCall& call = command.call;
  const ClientTerminal terminal = call.terminal.value_or(ClientTerminal());
  return {{"format", kRemoteCommandFormat},
          {"command", fmt::format("{}", fmt::join(call.words, " "))},
          {"operands", call.operands},
          {"options", call.options},
          {"dry_run", call.dry_run},
          {"limit", call.limit},
          {"lock_wait", call.lock_wait},
          {"ci_job", call.ci_job},
          {"output", terminal.output},
          {"color", terminal.colour},
          {"columns", terminal.columns},
          {"verbose", terminal.verbose},
          {"idempotency_key", command.idempotency_key}};
}

}  // namespace

bool runsThroughMaster(const std::vector<std::string>& words) {
  return findRemoteRow(words) != nullptr;
}

Result<CommandReach> checkRemoteCommand(const CommandCall& call) {
  const CommandRow* row = findRemoteRow(call.words);
  if (row == nullptr)
    return fail(Code::kUsage, "'{}' needs SSH, and does not work through a master",
                fmt::join(call.words, " "));
  std::vector<std::string> keys;
  for (const std::string& option : call.options) {
    CCTL_TRY(keys.emplace_back(), keyOfRemoteOption(*row, option));
  }
  const bool takes_settings = row->name == "deploy" || row->name == "plan" || row->name == "apply";
  if (!call.settings.empty() &&
      (!takes_settings || std::ranges::count(call.options, "--version-only") > 0))
    return fail(Code::kUsage, "only a deploy without --version-only takes settings");
  if (call.text().size() > kLongestRemoteCommand)
    return fail(Code::kUsage, "the command is longer than {} bytes", kLongestRemoteCommand);
  if (parseTypedDuration(call.lock_wait).value_or(Millis(0)) > kLongestLockWait)
    return fail(Code::kUsage, "--lock-wait: a master waits at most {}",
                formatDuration(kLongestLockWait));
  auto targets = targetsOfOperands(*row, call.operands);
  if (!targets) return fail(Code::kUsage, "{}", targets.error().message);
  for (const std::string& option : call.options)
    if (constexpr std::string_view kService = "--service="; option.starts_with(kService))
      targets->push_back({ServiceName(option.substr(kService.size())), std::nullopt});
  const auto is_master = [](const Target& one) { return one.service.str() == kMasterService; };
  if (row->name == "stop" && std::ranges::any_of(*targets, is_master))
    return fail(Code::kUsage, "'stop {}' needs SSH, because no master could finish or undo it",
                kMasterService);
  return CommandReach{row, std::move(*targets), std::move(keys)};
}

std::string encodeRemoteCommand(const RemoteCommand& command) {
  Json json = remoteCommandJson(command);
  if (!command.call.settings.empty()) json["settings"] = Json::parse(command.call.settings);
  return dumpJson(json) + "\n";
}

Result<RemoteCommand> decodeRemoteCommand(const std::string& line) {
  const Json given = parseJson(line).value_or(Json());
  if (!given.is_object()) return fail(Code::kUsage, "the body must be a JSON object on one line");
  CCTL_CHECK(refuseNewerFormat(given, kRemoteCommandFormat, "the command"));
  RemoteCommand command{CommandCall{{""}}};
  Json json = remoteCommandJson(command);
  json["settings"] = nullptr;
  for (const auto& member : given.items()) {
    if (!json.contains(member.key())) return fail(Code::kUsage, "unknown key \"{}\"", member.key());
    json[member.key()] = member.value();
  }
  CommandCall& call = command.call;
  ClientTerminal& terminal = call.terminal.emplace();
  try {
    const std::string name = json.at("command");
    const std::vector<std::string_view> words = splitAt(name, " ");
    call.words = {words.begin(), words.end()};
    json.at("operands").get_to(call.operands);
    json.at("options").get_to(call.options);
    json.at("dry_run").get_to(call.dry_run);
    json.at("limit").get_to(call.limit);
    json.at("lock_wait").get_to(call.lock_wait);
    json.at("ci_job").get_to(call.ci_job);
    if (!json.at("settings").is_null()) call.settings = dumpJson(json.at("settings"));
    json.at("output").get_to(terminal.output);
    json.at("color").get_to(terminal.colour);
    json.at("columns").get_to(terminal.columns);
    json.at("verbose").get_to(terminal.verbose);
    json.at("idempotency_key").get_to(command.idempotency_key);
  } catch (const Json::exception& error) {
    return fail(Code::kUsage, "the command is invalid: {}", jsonProblem(error));
  }
  if (terminal.output != "text" && terminal.output != "json" && terminal.output != "jsonl")
    return fail(Code::kUsage, "output: expected text, json or jsonl");
  if (call.ci_job.size() > kLongestCiJob || !isPlainText(call.ci_job))
    return fail(Code::kUsage, "ci_job: expected one line of at most {} bytes", kLongestCiJob);
  return command;
}

}  // namespace cctl::serve

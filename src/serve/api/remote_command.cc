#include "serve/api/remote_command.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>

#include "base/split.h"
#include "base/stored_format.h"
#include "base/typed_time.h"
#include "model/config/master_service.h"
#include "model/config/remote_options.h"
#include "model/core/release_tree.h"

namespace cctl::serve {
namespace {

constexpr int kRemoteCommandFormat = 1;
constexpr size_t kLongestRemoteCommand = 4'000;
constexpr size_t kLongestCiJob = 500;

enum class OperandShape {
  kTarget,
  kTargets,
  kServiceAndVersion,
  kServiceAndCount,
  kSignalAndTargets,
  kHostOrInstance
};

struct RemoteShape {
  std::string_view name;
  bool changes;
  OperandShape operands;
  bool moves = false;
};

// remoteOptionsOf() has their options.
constexpr std::array<RemoteShape, 17> kRemoteShapes = {{
    {"deploy", true, OperandShape::kServiceAndVersion},
    {"rollback", true, OperandShape::kServiceAndVersion},
    {"scale", true, OperandShape::kServiceAndCount, true},
    {"start", true, OperandShape::kTargets},
    {"stop", true, OperandShape::kTargets},
    {"restart", true, OperandShape::kTargets},
    {"signal", true, OperandShape::kSignalAndTargets},
    {"migrate", true, OperandShape::kTarget, true},
    {"drain", true, OperandShape::kHostOrInstance, true},
    {"undrain", true, OperandShape::kHostOrInstance, true},
    {"data backup", true, OperandShape::kTarget},
    {"status", false, OperandShape::kTarget},
    {"top", false, OperandShape::kTarget},
    {"logs", false, OperandShape::kTarget},
    {"events", false, OperandShape::kTarget},
    {"resolve", false, OperandShape::kTarget},
    {"history", false, OperandShape::kTarget},
}};

const RemoteShape* findRemoteShape(const std::vector<std::string>& words) {
  for (const RemoteShape& shape : kRemoteShapes)
    if (std::ranges::equal(words, splitAt(shape.name, " "))) return &shape;
  return nullptr;
}

Result<void> checkRemoteOption(const RemoteShape& shape, const std::string& option) {
  const std::string name = option.substr(0, option.find('='));
  if (std::ranges::none_of(remoteOptionsOf(shape.name, RemoteCaller::kCommandLine),
                           [&](const RemoteOption& one) {
                             return one.spelling() == name && one.has_value == (name != option);
                           }))
    return fail(Code::kUsage, "'{} {}' needs SSH, and does not work through a master", shape.name,
                name);
  if (option.size() == name.size() + 1) return fail(Code::kUsage, "{} is empty", name);
  return {};
}

Result<std::vector<Target>> targetsOfOperands(const RemoteShape& shape,
                                              std::vector<std::string> operands) {
  if (shape.operands == OperandShape::kServiceAndVersion && operands.size() == 2) {
    CCTL_CHECK(parseVersion(operands.back()));
    operands.pop_back();
  }
  if (shape.operands == OperandShape::kServiceAndCount && operands.size() == 2) operands.pop_back();
  if (shape.operands == OperandShape::kSignalAndTargets && !operands.empty())
    operands.erase(operands.begin());
  else if (shape.operands != OperandShape::kTargets && operands.size() > 1)
    return fail(Code::kUsage, "{} has too many arguments", shape.name);
  if (shape.operands == OperandShape::kHostOrInstance)
    std::erase_if(operands, [](const auto& one) { return one.find('/') == std::string::npos; });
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
  return findRemoteShape(words) != nullptr;
}

Result<CommandReach> checkRemoteCommand(const CommandCall& call) {
  const RemoteShape* shape = findRemoteShape(call.words);
  if (shape == nullptr)
    return fail(Code::kUsage, "'{}' needs SSH, and does not work through a master",
                fmt::join(call.words, " "));
  for (const std::string& option : call.options) CCTL_CHECK(checkRemoteOption(*shape, option));
  if (!call.settings.empty() &&
      (shape->name != "deploy" || std::ranges::count(call.options, "--version-only") > 0))
    return fail(Code::kUsage, "only a deploy without --version-only takes settings");
  if (call.text().size() > kLongestRemoteCommand)
    return fail(Code::kUsage, "the command is longer than {} bytes", kLongestRemoteCommand);
  if (parseTypedDuration(call.lock_wait).value_or(Millis(0)) > kLongestLockWait)
    return fail(Code::kUsage, "--lock-wait: a master waits at most {}",
                formatDuration(kLongestLockWait));
  auto targets = targetsOfOperands(*shape, call.operands);
  if (!targets) return fail(Code::kUsage, "{}", targets.error().message);
  const auto is_master = [](const Target& one) { return one.service.str() == kMasterService; };
  if (shape->name == "stop" && std::ranges::any_of(*targets, is_master))
    return fail(Code::kUsage, "'stop {}' needs SSH, because no master could finish or undo it",
                kMasterService);
  return CommandReach{shape->changes, std::move(*targets), shape->moves};
}

std::string encodeRemoteCommand(const RemoteCommand& command) {
  Json json = remoteCommandJson(command);
  // An older master rejects this key.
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

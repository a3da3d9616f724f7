#include "serve/api/actions.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/split.h"
#include "model/commands/command_row.h"
#include "serve/api/access.h"
#include "serve/api/action_controls.h"

namespace cctl::serve {
namespace {

// The last word of the row's name, or empty if the row has no action for this subject.
std::string_view actionOf(const CommandRow& row, ActionSubject subject) {
  if (!row.isOn(Surface::kApi)) return {};
  if (subject == ActionSubject::kService) return row.api == ApiSubject::kOwnGroup ? "" : row.name;
  if (subject == ActionSubject::kHost) return row.api == ApiSubject::kServiceOrHost ? row.name : "";
  if (subject == ActionSubject::kCluster)
    return row.api == ApiSubject::kServiceOrCluster ? row.name : "";
  const std::string_view group = subject == ActionSubject::kAlerts ? "alerts " : "failover ";
  return row.name.starts_with(group) ? row.name.substr(group.size()) : "";
}

Result<const CommandRow*> rowOfAction(ActionSubject subject, const std::string& action) {
  std::vector<std::string_view> names;
  for (const CommandRow& row : commandRows()) {
    const std::string_view name = actionOf(row, subject);
    if (name.empty()) continue;
    if (name == action) return &row;
    names.push_back(name);
  }
  return fail(Code::kNotFound, "unknown action \"{}\"; expected one of {}", action,
              fmt::join(names, ", "));
}

Result<std::vector<std::string>> operandsOfAction(const std::string& name,
                                                  const Parameters& parameters) {
  std::vector<std::string> operands = {name};
  if (parameters.has("index")) {
    CCTL_TRY(const int index, parameters.number("index", 0, 0, 1'000'000));
    operands[0] += fmt::format("/{}", index);
  }
  if (parameters.has("version")) {
    CCTL_TRY(const Version version, parseVersion(parameters.text("version")));
    operands.push_back(version.str());
  }
  if (parameters.has("count")) {
    // The command answers 0 with the way to stop a service.
    if (parameters.text("count") != "0") CCTL_CHECK(parameters.number("count", 0, 1, 10'000));
    operands.push_back(parameters.text("count"));
  }
  return operands;
}

Result<std::vector<std::string>> operandsOfSwitch(ActionSubject subject, const std::string& action,
                                                  const Parameters& parameters) {
  CCTL_CHECK(parameters.duration("duration", Millis::max()));
  const char* name = action == "unsilence" ? "id" : "duration";
  if (parameters.has(name)) return std::vector{parameters.text(name)};
  if (subject == ActionSubject::kAlerts)
    return fail(Code::kUsage, "{} needs the parameter {}", action, name);
  return {};
}

Result<std::vector<std::string>> optionsOfAction(const std::vector<CommandOption>& accepted,
                                                 const Parameters& parameters) {
  std::vector<std::string> options;
  for (const CommandOption& option : accepted) {
    const std::string key(option.key);
    if (!parameters.has(key)) continue;
    if (!option.has_value) {
      CCTL_TRY(const bool is_set, parameters.flag(key));
      if (is_set) options.push_back(option.spelling());
      continue;
    }
    const std::string value = parameters.text(key);
    if (key == "host" || key == "from" || key == "to") CCTL_CHECK(parseHostName(value));
    if (key == "change" && value.empty()) return fail(Code::kUsage, "change is empty");
    if (!value.empty()) options.push_back(fmt::format("{}={}", option.spelling(), value));
  }
  return options;
}

Json controlJson(const ActionControl& control) {
  return {{"key", control.key},
          {"option", CommandOption{control.key}.spelling()},
          {"label", control.label},
          {"common", control.place == ControlPlace::kCommon},
          {"excludes", control.excludes},
          {"value", control.value.empty() ? Json(true) : Json(control.value)},
          {"loss", control.loss}};
}

}  // namespace

Json actionsJson(const Principal& principal, const Inventory& inventory) {
  Json actions = Json::array();
  for (const auto& [subject, group] :
       {std::pair(ActionSubject::kService, "services"), std::pair(ActionSubject::kHost, "hosts"),
        std::pair(ActionSubject::kFailover, "failover"),
        std::pair(ActionSubject::kAlerts, "alerts"), std::pair(ActionSubject::kCluster, "cluster")})
    for (const CommandRow& row : commandRows()) {
      const std::string_view name = actionOf(row, subject);
      if (name.empty()) continue;
      Json controls = Json::array();
      for (const ActionControl* control : controlsOf(row, subject == ActionSubject::kHost))
        if (mayUseOption(principal, row, control->key)) controls.push_back(controlJson(*control));
      const Demand demand =
          demandOfAction(subject == ActionSubject::kService ? "any" : "", std::string(row.name));
      actions.push_back({{"group", group},
                         {"action", name},
                         {"allowed", !refusalOfDemand(principal, demand, inventory)},
                         {"controls", controls}});
    }
  return actions;
}

Result<CommandCall> commandForAction(ActionSubject subject, const std::string& name,
                                     const std::string& action, const Parameters& parameters) {
  CCTL_TRY(const CommandRow* row, rowOfAction(subject, action));
  const bool is_switch = subject == ActionSubject::kFailover || subject == ActionSubject::kAlerts;
  const std::vector<std::string_view> words = splitAt(row->name, " ");
  CommandCall command{std::vector<std::string>(words.begin(), words.end())};
  const std::vector<CommandOption> accepted = row->optionsOn(Surface::kApi);
  const bool has_operand = subject != ActionSubject::kHost && !row->api_operand.empty();
  std::string known = has_operand ? fmt::format("{} ", row->api_operand) : "";
  for (const CommandOption& option : accepted) known += fmt::format("{} ", option.key);
  CCTL_CHECK(parameters.refuseOthers(known + "dry_run basis lock_wait idempotency_key wait"));
  // Without an index, the command would take the service's name for a host's.
  if (subject == ActionSubject::kService && action.ends_with("drain") && !parameters.has("index"))
    return fail(Code::kUsage, "{} needs the parameter index", action);
  if (is_switch) {
    CCTL_TRY(command.operands, operandsOfSwitch(subject, action, parameters));
  } else if (subject != ActionSubject::kCluster) {
    CCTL_TRY(command.operands, operandsOfAction(name, parameters));
  }
  CCTL_TRY(command.options, optionsOfAction(accepted, parameters));
  CCTL_TRY(command.dry_run, parameters.flag("dry_run"));
  CCTL_CHECK(parameters.duration("lock_wait", kLongestLockWait));
  command.lock_wait = parameters.text("lock_wait");
  return command;
}

}  // namespace cctl::serve

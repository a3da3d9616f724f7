#include "serve/api/actions.h"

#include <algorithm>
#include <array>

#include "model/config/deploy_flags.h"

namespace cctl::serve {
namespace {

struct ActionShape {
  ActionSubject subject;
  std::string_view name;
  std::string_view parameters;  // beside those that all actions take, and deployFlagsOf()
};
constexpr std::array<ActionShape, 12> kActionShapes = {{
    {ActionSubject::kService, "deploy", "version "},
    {ActionSubject::kService, "rollback", "version change "},
    {ActionSubject::kService, "restart", "index host allow_degraded skip_unreachable "},
    {ActionSubject::kService, "start", "index host skip_unreachable "},
    {ActionSubject::kService, "stop", "index host allow_degraded skip_unreachable "},
    {ActionSubject::kService, "migrate",
     "index from to without_data accept_links allow_degraded skip_unreachable "},
    {ActionSubject::kHost, "drain",
     "stop leave without_data accept_links allow_degraded skip_unreachable "},
    {ActionSubject::kHost, "undrain", "back without_data accept_links allow_degraded "},
    {ActionSubject::kFailover, "pause", "duration "},
    {ActionSubject::kFailover, "resume", ""},
    {ActionSubject::kAlerts, "silence", "duration event host service reason "},
    {ActionSubject::kAlerts, "unsilence", "id "},
}};

Result<ActionShape> shapeOfAction(ActionSubject subject, const std::string& action) {
  std::vector<std::string_view> names;
  for (const ActionShape& shape : kActionShapes) {
    if (shape.subject != subject) continue;
    if (shape.name == action) return shape;
    names.push_back(shape.name);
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

Result<std::vector<std::string>> optionsOfAction(const Parameters& parameters) {
  std::vector<std::string> options;
  for (const char* name : {"event", "service", "reason"})
    if (!parameters.text(name).empty())
      options.push_back(fmt::format("--{}={}", name, parameters.text(name)));
  if (parameters.has("change")) {
    if (parameters.text("change").empty()) return fail(Code::kUsage, "change is empty");
    options.push_back("--change=" + parameters.text("change"));
  }
  for (const char* name : {"host", "from", "to"}) {
    if (!parameters.has(name)) continue;
    CCTL_TRY(const HostName host, parseHostName(parameters.text(name)));
    options.push_back(fmt::format("--{}={}", name, host));
  }
  std::vector<std::string_view> flags = deployFlagsOf("deploy");
  flags.insert(flags.end(), {"stop", "leave", "back"});
  for (const std::string_view flag : flags) {
    std::string name(flag);
    CCTL_TRY(const bool is_set, parameters.flag(name));
    std::replace(name.begin(), name.end(), '_', '-');
    if (is_set) options.push_back("--" + name);
  }
  return options;
}

}  // namespace

Result<CommandCall> commandForAction(ActionSubject subject, const std::string& name,
                                     const std::string& action, const Parameters& parameters) {
  CCTL_TRY(const ActionShape shape, shapeOfAction(subject, action));
  std::string known(shape.parameters);
  for (const std::string_view flag : deployFlagsOf(action)) known += fmt::format("{} ", flag);
  CCTL_CHECK(parameters.refuseOthers(known + "dry_run lock_wait idempotency_key wait"));
  CommandCall command{{action}};
  if (subject == ActionSubject::kFailover || subject == ActionSubject::kAlerts) {
    command.words.insert(command.words.begin(),
                         subject == ActionSubject::kAlerts ? "alerts" : "failover");
    CCTL_TRY(command.operands, operandsOfSwitch(subject, action, parameters));
  } else {
    CCTL_TRY(command.operands, operandsOfAction(name, parameters));
  }
  CCTL_TRY(command.options, optionsOfAction(parameters));
  CCTL_TRY(command.dry_run, parameters.flag("dry_run"));
  CCTL_CHECK(parameters.duration("lock_wait", kLongestLockWait));
  command.lock_wait = parameters.text("lock_wait");
  return command;
}

}  // namespace cctl::serve

#include "sim/cluster/command_line.h"

#include <sstream>

#include "ops/state/supervision.h"

namespace cctl::opsim {
namespace {

Command switchFailover(bool pause) {
  return {"failover", [pause](ops::Operation& operation) {
            const auto down = ops::readDownHosts(operation.registers);
            const bool done =
                down && ops::updateFailoverSwitch(operation.registers, [&](auto& state) {
                  state.paused_by = pause ? "operator" : "";
                  if (!pause) state.released = *down;
                });
            return Report{done ? Verdict::kDone : Verdict::kFailed};
          }};
}

}  // namespace

CommandLine::CommandLine(const std::string& text) {
  std::istringstream stream(text);
  for (std::string one; stream >> one;)
    if (one.starts_with("--"))
      options.insert(one);
    else if (const size_t equals = one.find('='); equals != std::string::npos)
      set_versions[one.substr(0, equals)] = one.substr(equals + 1);
    else if (one != "data")  // so that the second word is always the target
      words.push_back(one);
}

std::optional<Command> CommandLine::command(const Inventory* checkout) const {
  const bool skip = has("--skip-unreachable");
  // A command may call it after this line is gone.
  const auto common = [*this, skip](ops::ChangeOptions& request) {
    request.skip_unreachable = skip;
    request.lock_wait = Millis(has("--lock-wait") ? 120'000 : 0);
    request.dry_run = has("--dry-run");
    request.only_if_lost = has("--if-lost");
    request.without_data = has("--without-data");
  };
  const std::string name = word(0);
  for (const ops::Action action :
       {ops::Action::kStart, ops::Action::kStop, ops::Action::kRestart, ops::Action::kReload})
    if (name == ops::actionName(action))
      return has("--without-quorum") ? withoutQuorum(action, word(1))
                                     : lifecycle(action, word(1), common);
  if (name == "deploy")
    return deploy(word(1), word(2), [&](ops::DeployRequest& request) {
      common(request);
      request.repeat_hooks = has("--run-hooks");
      request.canary_only = has("--canary-only");
      if (checkout != nullptr && has("--settings") && has("--pipeline"))
        addJobSettings(*checkout, request);
    });
  if (name == "apply")
    return applyWith([&](ops::ApplyRequest& request) {
      common(request);
      if (!word(1).empty()) request.service = ServiceName(word(1));
      for (const auto& [service, version] : set_versions)
        request.versions[ServiceName(service)] = Version(version);
    });
  const auto going_back = [common, interrupts = has("--interrupt")](ops::DeployRequest& request) {
    common(request);
    request.interrupts = interrupts;
  };
  if (name == "rollback") return rollback(word(1), "", going_back, has("--change") ? word(2) : "");
  if (name == "scale")
    return scale(word(1), has("--reset") ? std::nullopt : std::optional(std::stoi(word(2))),
                 common);
  for (const ops::Action action : {ops::Action::kDrain, ops::Action::kUndrain})
    if (name == ops::actionName(action) && word(1).contains('/'))
      return lifecycle(action, word(1), common);
  if (name == "migrate" && words.size() == 3 && !has("--from"))
    return migrate(word(1), word(2), common);
  if (name == "restore") return restoreData(word(1), word(2), common);
  if (name == "retire") return retire(word(1), skip);
  if (name == "drain") return drain(word(1), ops::OnStuck::kLeave, skip);
  if (name == "undrain") return undrain(word(1), has("--back"));
  if (name == "rebalance") return rebalance();
  if (name == "sync") return sync();
  if (name == "failover") return switchFailover(word(1) == "pause");
  return std::nullopt;
}

}  // namespace cctl::opsim

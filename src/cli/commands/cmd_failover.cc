// failover pause, failover resume
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/typed_time.h"
#include "cli/command.h"
#include "cli/exit_codes.h"
#include "ops/core/cluster_time.h"
#include "ops/masters/bundle_push.h"
#include "ops/state/supervision.h"

namespace cctl::cli {
namespace {

// `duration` may be empty.
Result<int> switchFailover(Context& context, bool pause, const std::string& duration) {
  const Millis length = parseTypedDuration(duration).value_or(Millis(0));
  if (!duration.empty() && length <= Millis(0))
    return fail(Code::kUsage, "DURATION: \"{}\" is not a duration such as 30m or 2h", duration);
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::Supervision before, ops::readSupervision(operation->registers));
  if (context.globals().dry_run) {
    context.printDryRun(pause ? "pause failover" + (duration.empty() ? "" : " for " + duration)
                              : "resume failover and release the brake");
    return kExitOk;
  }
  const bool is_braked = !before.brake(operation->inventory().hosts.size()).empty();
  const std::string by = operation->identity.text();
  const WallTime now = ops::clusterTime(*operation);
  CCTL_CHECK(ops::updateFailoverSwitch(operation->registers, [&](ops::FailoverSwitch& state) {
    state.paused_by = pause ? by : "";
    state.paused_at = pause ? now : WallTime{};
    state.paused_until = duration.empty() ? WallTime{} : now + length;
    if (pause) return;
    for (const auto& [host, mark] : before.down) state.released.insert(host);
  }));
  const std::string until = duration.empty() ? "" : formatTime(now + length);
  const std::string text =
      pause ? fmt::format("failover is paused{}; endpoints of down hosts are still withdrawn\n",
                          until.empty() ? "" : " until " + until)
      : is_braked ? "failover is resumed, and the brake is released\n"
                  : "failover is resumed\n";
  context.printEither({{"format", 1},
                       {"paused", pause},
                       {"released", !pause && is_braked},
                       {"until", until.empty() ? Json() : Json(until)}},
                      text);
  return kExitOk;
}

std::function<Run(CLI::App&)> defineFailoverSwitch(bool pause) {
  return [pause](CLI::App& app) -> Run {
    auto duration = std::make_shared<std::string>();
    if (pause) app.add_option("DURATION", *duration);
    return [=](Context& context) { return switchFailover(context, pause, *duration); };
  };
}

}  // namespace

std::vector<Command> failoverCommands() {
  std::vector<Command> children = {
      looking(
          {"pause", "Stop moving instances off down hosts", "", defineFailoverSwitch(true), {}}),
      looking({"resume",
               "Allow failover again, and release the brake",
               "",
               defineFailoverSwitch(false),
               {}})};
  return {{"failover", "Pause or resume automatic failover", "Masters", {}, std::move(children)}};
}

}  // namespace cctl::cli

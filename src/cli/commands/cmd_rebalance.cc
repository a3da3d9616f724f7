// rebalance
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "cli/command.h"
#include "cli/commands/moves_report.h"
#include "cli/commands/parallel_option.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "model/core/node_set.h"
#include "ops/commands/rebalance.h"

namespace cctl::cli {
namespace {

struct RebalanceOptions {
  std::string service;
  size_t parallel = 0;
};

Json rebalanceJson(const ops::RebalanceOutcome& outcome, bool dry_run, int exit_code) {
  Json moves = Json::array();
  for (const auto& [move, reason, round] : outcome.planned)
    moves.push_back({{"instance", move.id.text()},
                     {"from", move.from.str()},
                     {"to", move.to.str()},
                     {"reason", moveReasonName(reason)}});
  Json skipped = Json::array();
  for (const auto& [instances, why] : outcome.staying)
    for (const InstanceId& id : instances)
      skipped.push_back({{"instance", id.text()}, {"why", why}});
  return {{"format", 1},        {"dry_run", dry_run},
          {"moves", moves},     {"services", movesJson(outcome)},
          {"skipped", skipped}, {"error", outcome.error ? Json(outcome.error->message) : Json()},
          {"exit", exit_code},  {"milliseconds", outcome.took.count()}};
}

std::string rebalanceResult(const ops::RebalanceOutcome& outcome, bool dry_run) {
  if (outcome.planned.empty()) return "nothing to move";
  if (dry_run) return "dry run, nothing was changed";
  return fmt::format("{} moved in {}", counted(movedCount(outcome), "instance"),
                     humanDuration(outcome.took));
}

Result<int> runRebalance(Context& context, const RebalanceOptions& options) {
  context.useDeployedManifests();
  ops::RebalanceRequest request;
  if (!options.service.empty()) {
    CCTL_TRY(const Target target, targetNamed(context, options.service));
    if (target.index)
      return fail(Code::kUsage, "name a service; 'clusterctl migrate {}' moves one instance",
                  target);
    CCTL_TRY(const Inventory* inventory, context.inventory());
    for (const ServiceName& service : target.services()) {
      CCTL_CHECK(asUsage(inventory->service(service.str())));
      request.services.insert(service);
    }
  }
  CCTL_TRY(request.lock_wait, context.lockWait());
  request.parallel = options.parallel;
  request.dry_run = context.globals().dry_run;
  if (!request.dry_run) CCTL_CHECK(context.confirm("Move instances to even out the hosts?"));
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::RebalanceOutcome outcome, ops::rebalance(*operation, request));
  const int exit_code = withPropagation(outcome.propagation, movesExitCode(outcome));
  warnMissed(context, outcome.propagation.missed);
  if (context.json()) {
    context.printJson(
        withPropagation(outcome.propagation, rebalanceJson(outcome, request.dry_run, exit_code)));
    return exit_code;
  }
  std::string text = movesText(outcome, request.dry_run, context.painter());
  for (const auto& [instances, why] : outcome.staying)
    text += fmt::format("{}: skipped: {}\n", foldNames(instances), why);
  context.print(fmt::format("{}{}rebalance: {}\n", text, describeFailedMoves(*operation, outcome),
                            rebalanceResult(outcome, request.dry_run)));
  return exit_code;
}

Run defineRebalance(CLI::App& app) {
  auto options = std::make_shared<RebalanceOptions>();
  app.add_option("SERVICE", options->service);
  addParallelOption(app, options->parallel);
  return [options](Context& context) { return runRebalance(context, *options); };
}

}  // namespace

std::vector<Command> rebalanceCommands() {
  return {
      {"rebalance", "Even out the hosts, and repair spreads", "Instances", defineRebalance, {}}};
}

}  // namespace cctl::cli

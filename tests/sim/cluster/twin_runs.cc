#include "sim/cluster/twin_runs.h"

#include <algorithm>

namespace cctl::opsim {
namespace {

Outcome runLine(World& world, const std::string& text, const RunOptions& options) {
  return run(world, CommandLine(text).command().value(), options);
}

void compareDryRun(Cluster& cluster, World world, const std::string& text,
                   const RunOptions& options) {
  const Outcome dry = runLine(world, text + " --dry-run", options);
  const bool has_begun =
      cluster.mutant.splits_apply && runLine(world, "apply web", options).writes > 0;
  const Outcome real = runLine(world, text, options);
  // The change that a waiting canary keeps out is reported after the others.
  const bool is_refused = dry.was_refused && dry.error->code != Code::kPartial;
  if (dry.writes > 0) cluster.reportOnce("dry-run", text + " has changed something");
  if (is_refused != (real.was_refused && !has_begun))
    cluster.reportOnce("dry-run", fmt::format("only the {} run of '{}' is refused: {}",
                                              is_refused ? "dry" : "real", text,
                                              (is_refused ? dry : real).error->message));
}

std::string stateAfterTwoRuns(World world, const std::string& text, const RunOptions& options,
                              const std::string& failing_hook, bool forgets_hooks) {
  std::string state;
  for (const std::string& failing : {failing_hook, std::string()}) {
    for (auto& [name, host] : world.hosts) host.failing_hook = failing;
    state += runLine(world, text, options).done() ? "done; " : "not done; ";
    if (forgets_hooks) world.registers.erase("hooks/shop-site");
  }
  for (const std::string& service : world.keysBelow("desired/")) {
    const ops::Desired desired = world.desired(service);
    state += fmt::format("{} {:.8} {}: {}; ", service, desired.spec_digest, desired.rolling_to,
                         fmt::join(world.serving(service), ", "));
  }
  for (const auto& [name, host] : world.hosts) state += fmt::format("{} ", host.runs.size());
  return state + "hooks";
}

void compareWithApply(Cluster& cluster, const World& world, const CommandLine& line,
                      const RunOptions& options) {
  // Only `apply` refuses a service whose dependency is not deployed.
  if (line.word(1) == "front" && world.desired("web").version.empty()) return;
  const std::string hook = cluster.world.commands % 3 == 0 ? "pre_deploy" : "post_deploy";
  const std::string deployed = stateAfterTwoRuns(
      world, fmt::format("deploy {} {}", line.word(1), line.word(2)), options, hook, false);
  const std::string applied =
      stateAfterTwoRuns(world, fmt::format("apply {0} {0}={1}", line.word(1), line.word(2)),
                        options, hook, cluster.mutant.apply_forgets_hooks);
  if (deployed != applied)
    cluster.reportOnce("twins",
                       fmt::format("deploy ends with [{}], apply with [{}]", deployed, applied));
}

}  // namespace

World copyWithoutFaults(const World& world) {
  World copy = world;
  copy.programs = behaviorByName;
  for (auto& [name, host] : copy.hosts) {
    host.watched = false;
    host.watchers.clear();
    host.on_event = nullptr;
  }
  copy.heal();
  return copy;
}

void compareTwinRuns(Cluster& cluster, const CommandLine& line, const Checkout& checkout) {
  if (cluster.registry_was_restored || !cluster.world.keysBelow("lock/").empty() ||
      !cluster.world.keysBelow("queue/").empty())
    return;
  World world = copyWithoutFaults(cluster.world);
  const RunOptions options{.inventory = cluster.inventoryWith(checkout)};
  runLine(world, "sync", options);
  compareDryRun(cluster, world, fmt::format("{}", fmt::join(line.words, " ")), options);
  if (line.word(0) == "deploy") compareWithApply(cluster, world, line, options);
}

}  // namespace cctl::opsim

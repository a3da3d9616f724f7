#include "sim/cluster/old_world.h"

#include "ops/engine/change.h"
#include "ops/state/commits.h"
#include "ops/state/history.h"
#include "ops/state/superseded.h"
#include "sim/cluster/checkout.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

constexpr int kOldRollouts = ops::kMostGood + 1;
constexpr int kOldRecords = 210;  // more than the commits, checkouts and hooks that are kept

void rollOutOften(World& world, const std::string& service) {
  const std::string file = "services/" + service + ".yaml";
  std::string setting = "value0";
  const auto edit = [&](const std::string& next) {
    world.editFile(file, "SETTING: " + std::exchange(setting, next), "SETTING: " + next);
  };
  for (int i = 0; i < kOldRollouts; ++i) mustRun(world, deploy(service, fmt::format("0.{}", i)));
  mustRun(world, deploy(service, "1"));
  for (int i = kOldRollouts; i >= -1; --i) {
    edit(i < 0 ? "value0" : fmt::format("old{}", i));
    mustRun(world, apply());
  }
}

// As many real commands would take too long.
Result<void> fillRecords(ops::Operation& operation, bool with_shop) {
  registry::Registers& registers = operation.registers;
  const ServiceName web("web");
  for (uint64_t i = 0; i < ops::kHistoryKept; ++i)
    CCTL_CHECK(ops::appendHistory(
        registers, {0, web, ops::newRecord(operation, "restart", std::to_string(i)), {}, {}}));
  for (int i = 0; i < kOldRecords; ++i) {
    const std::string name = fmt::format("old{}", i);
    CCTL_CHECK(ops::recordCommits(registers, web, {name, name}));
    if (with_shop)
      CCTL_CHECK(
          ops::updateHookRecord(registers, ServiceName("shop-site"), [&](ops::HookRecord& hooks) {
            hooks.running = {ops::DeployHook::kPreDeploy, i + 1 < kOldRecords ? name : "1"};
            hooks.finish(true);
          }));
  }
  return ops::updateContentMemory(registers, {}, [](ops::ContentMemory& memory) -> Result<void> {
    for (const auto& [file, now] : ops::ContentHistories(memory.entries))
      for (int i = kOldRecords; i >= 0; --i)
        ops::rememberContents(memory, {{file, i > 0 ? std::to_string(i) : now.digest}}, now.by,
                              now.at, [commit = now.commit] { return commit; });
    return {};
  });
}

World makeOldWorld(bool with_shop) {
  World world = deployedWorld(with_shop);
  rollOutOften(world, "web");
  if (with_shop) rollOutOften(world, "shop");
  mustRun(world, {"fill the records", [&](ops::Operation& operation) {
                    const Result<void> done = fillRecords(operation, with_shop);
                    return done ? Report() : Report{Verdict::kFailed, done.error()};
                  }});
  return world;
}

}  // namespace

const World& oldWorld(bool with_shop) {
  static std::map<bool, World> worlds;
  if (!worlds.contains(with_shop)) worlds.emplace(with_shop, makeOldWorld(with_shop));
  return worlds.at(with_shop);
}

}  // namespace cctl::opsim

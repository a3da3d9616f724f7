#include "sim/cluster/old_world.h"

#include <filesystem>

#include "base/temp_dir.h"
#include "ops/artifacts/upload_cleanup.h"
#include "ops/core/new_record.h"
#include "ops/engine/change.h"
#include "ops/state/commits.h"
#include "ops/state/history.h"
#include "ops/state/superseded.h"
#include "release/release_store.h"
#include "serve/api/operation_records.h"
#include "serve/core/outage_record.h"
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

Result<void> fillMasterRecords(registry::Registers& registers, WallTime now) {
  std::vector<serve::ClusterEvent> outages;
  for (size_t i = 0; i <= serve::kMostStoredEvents; ++i) {
    const WallTime at = now - std::chrono::hours(i);
    outages.push_back({0, at, i % 2 == 0 ? "host-up" : "host-down", "host5", "", -1, ""});
    CCTL_CHECK(serve::writeOperationRecord(
        registers, {std::to_string(i), "master1", {"web"}, at, true, {"{}"}}));
  }
  return serve::recordOutages(registers, outages, "master1");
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
  const auto supersede = [](ops::ContentMemory& memory) -> Result<void> {
    for (const auto& [file, now] : ops::ContentHistories(memory.entries)) {
      for (int i = kOldRecords; i >= 0; --i)
        ops::rememberContents(memory, {{file, i > 0 ? std::to_string(i) : now.digest}}, {}, now.at,
                              [commit = now.commit] { return commit; });
      memory.entries.at(file).by = now.by;
    }
    return {};
  };
  CCTL_CHECK(ops::updateContentMemory(registers, {}, supersede));
  CCTL_CHECK(ops::updateContentMemory(registers, web, supersede));
  return fillMasterRecords(registers, operation.runtime().wall());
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

TempDir makeOldMasterStore() {
  TempDir directory = TempDir::create("clusterctl-uploads").value();
  World world = oldWorld(false);
  const auto inventory = std::make_shared<Inventory>(*world.inventory());
  const std::string sources = std::exchange(inventory->releases, directory.path()) + "/../web-";
  WallTime added = world.epoch;
  for (const char* version : {"0.8", "0.9", "0.10", "1", "2", "3-crash"}) {
    World::release("web", version);
    release::ReleaseStore(directory.path())
        .add(ServiceName("web"), Version(version), sources + version,
             {added += Millis(1'000), nullptr})
        .value();
  }
  const auto trim = [](ops::Operation& operation) {
    if (!ops::trimMasterStore(operation, ServiceName("web")))
      throw std::runtime_error("cannot trim the store");
    return Report();
  };
  run(world, {"trim the store", trim}, {.inventory = inventory});
  return directory;
}

}  // namespace

void fillOldMasterStore(const std::string& directory) {
  static const TempDir original = makeOldMasterStore();
  std::filesystem::copy(
      original.path(), directory,
      std::filesystem::copy_options::recursive | std::filesystem::copy_options::create_hard_links);
}

const World& oldWorld(bool with_shop) {
  static std::map<bool, World> worlds;
  if (!worlds.contains(with_shop)) worlds.emplace(with_shop, makeOldWorld(with_shop));
  return worlds.at(with_shop);
}

}  // namespace cctl::opsim

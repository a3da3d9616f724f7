#include "sim/ops/scenarios.h"

#include <stdexcept>

#include "sim/ops/election.h"

namespace cctl::opsim {
namespace {

constexpr int kVictim = 2;  // hosts 1 and 3 are a quorum without it
constexpr char kFirstTwo[] = "{hosts: [host1, host2]}";
constexpr char kAnyTwo[] = "{group: everywhere, count: 2}";

// `app` runs version 1, and version 2 is known to be good. Only the worker has an instance 1.
World withApplication() {
  World world;
  world.putService("app", "{hosts: [host2]}",
                   "processes: {web: {}, worker: {place: {hosts: [host1, host2]}}}\n");
  for (const char* version : {"2", "1"}) mustRun(world, deploy("app", version));
  return world;
}

// Without `batch`, eight instances change two at a time after the first. With one on each host, the
// third starts while the second drains.
World withGrowingBatches(const std::string& place) {
  World world;
  world.putService("svc", place);
  world.editFile("services/svc.yaml", "batch: 1, ", "");
  mustRun(world, deploy("svc", "1"));
  return world;
}

// Each member of `mesh` lists its peers in a file that it can reload.
World withPeers() {
  World world;
  world.putFile("templates/mesh.mustache", "{{#peers}}{{address}}\n{{/peers}}");
  for (const char* place : {kFirstTwo, kAnyTwo}) {
    world.putService("mesh", place,
                     "config: [{template: mesh.mustache, path: peers}]\nreload: {signal: HUP}\n");
    mustRun(world, deploy("mesh", "1"));
  }
  return world;
}

// Both instances of `mov` are on host2, and the other hosts are empty.
World withCrowded() {
  World world;
  for (const char* place : {"{hosts: [host2], per_host: 2}", kAnyTwo}) {
    world.putService("mov", place);
    mustRun(world, deploy("mov", "1"));
  }
  return world;
}

World after(World world, const Command& command) {
  mustRun(world, command);
  return world;
}

World edited(World world, const std::string& place, const std::string& more) {
  world.putService("svc", place, more);
  return world;
}

Fault onHosts(const std::string& name, const std::vector<int>& hosts,
              const std::function<void(FakeHost&)>& act) {
  return {name, [=](Process& process, const Scenario&, uint64_t) {
            for (const int host : hosts) act(process.afflict(host));
          }};
}

}  // namespace

void mustRun(World& world, const Command& command) {
  const Outcome outcome = run(world, command);
  if (!outcome.done() || !outcome.violations.empty())
    throw std::runtime_error(command.text + " failed:\n" + outcome.text());
}

void putDependent(World& world, const std::string& service, const std::string& place,
                  const std::string& needed, const std::string& on_change) {
  world.putFile(
      "templates/" + service + ".mustache",
      "{{#services." + needed + "}}{{address}}:{{port.main}}\n{{/services." + needed + "}}");
  world.putService(service, place,
                   fmt::format("depends_on: [{0}]\non_change: {{{0}: {1}}}\n"
                               "config: [{{template: {2}.mustache, path: peers}}]\n",
                               needed, on_change, service));
}

World baseWorld(const std::string& old_text, const std::string& new_text) {
  World world;
  world.putService("svc", kFirstTwo);
  if (!old_text.empty()) world.editFile("services/svc.yaml", old_text, new_text);
  mustRun(world, deploy("svc", "2"));
  mustRun(world, deploy("svc", "1"));
  return world;
}

World withMovable() {
  World world = baseWorld();
  // It starts on hosts 1 and 2, although they are the more loaded ones.
  for (const char* place : {kFirstTwo, kAnyTwo}) {
    world.putService("mov", place);
    mustRun(world, deploy("mov", "1"));
  }
  return world;
}

World withDependent(const std::string& on_change) {
  World world = baseWorld();
  putDependent(world, "front", "{hosts: [host2, host3]}", "svc", on_change);
  mustRun(world, deploy("front", "1"));
  return world;
}

World withGuests(const std::string& host) {
  World world(3, "backups: {repository: /b, env: {RESTIC_PASSWORD_FILE: /p}}\n");
  const std::string keys =
      "stateful: true\ndata_of: web\nbackup: {dump: [bin/server], load: [bin/server]}\n"
      "processes: {jobs: {place: {count: 2}}, web: {}}\n";
  world.putService("shop", "{hosts: [" + host + "]}", keys);
  mustRun(world, deploy("shop", "2"));
  world.hosts.at(host).data[{"shop-web", 0}] = "rows";
  world.putService("shop", "{group: everywhere, count: 1}", keys);
  mustRun(world, deploy("shop", "1"));
  for (auto& [name, one] : world.hosts) one.reaches_snapshot = true;
  return world;
}

std::vector<Scenario> scenarios() {
  using Goal = std::map<std::string, std::vector<std::string>>;
  const Goal at_1 = {{"svc", {"host1 1", "host2 1"}}};
  const Goal at_2 = {{"svc", {"host1 2", "host2 2"}}};
  const Goal followed = {{"svc", {"host1 2", "host2 2"}}, {"front", {"host2 1", "host3 1"}}};
  const Goal gone = {{"svc", {}}};
  const std::map<std::string, size_t> one_down = {{"svc", 1}, {"front", 1}};
  const Command drain_victim = drain("host2", ops::OnStuck::kStop);
  const World base = baseWorld();
  World empty;
  empty.putService("svc", kFirstTwo);
  const World app = withApplication();
  const Goal app_at_1 = {{"app-web", {"host2 1"}}, {"app-worker", {"host1 1", "host2 1"}}};
  const Goal app_at_2 = {{"app-web", {"host2 2"}}, {"app-worker", {"host1 2", "host2 2"}}};
  World replica_set;
  putReplicaSet(replica_set, "svc", "{group: everywhere, per_host: 1}");
  mustRun(replica_set, deploy("svc", "1"));
  const Goal replica_set_at_1 = {{"svc", {"host1 1", "host2 1", "host3 1"}}};
  const World shop = withGuests("host2");
  const auto shop_at = [](const std::string& place) {
    return Goal{{"shop-jobs", {place, place}}, {"shop-web", {place}}};
  };
  const auto restore_on = [](const std::string& host) {
    return restoreData("shop-web/0", host, [](auto&) {});
  };
  const World movable = withMovable();
  const World mesh = withPeers();
  World grown_mesh = mesh;
  grown_mesh.editFile("services/mesh.yaml", "count: 2", "count: 3");
  const World scaled = after(movable, scale("mov", 3));
  World listed = withDependent("restart");
  const Goal listed_at_1 = {{"svc", {"host1 1", "host2 1"}}, {"front", {"host2 1", "host3 1"}}};
  const World taken_out = after(listed, drainInstance("svc/1"));
  const std::vector<std::string> eight_at_2(8, "host2 2");
  const World one_on_each = withGrowingBatches("{group: everywhere, per_host: 1}");
  World removed = base;
  removed.removeFile("services/svc.yaml");
  return {
      {"first-deploy", empty, deploy("svc", "1"), at_1},
      {"deploy", base, deploy("svc", "2"), at_2, one_down},
      {"growing-batches",
       withGrowingBatches("{hosts: [host2], per_host: 8}"),
       deploy("svc", "2"),
       {{"svc", eight_at_2}},
       one_down},
      {"early-start",
       one_on_each,
       deploy("svc", "2"),
       {{"svc", {"host1 2", "host2 2", "host3 2"}}},
       one_down},
      {"early-start-undo",
       one_on_each,
       deploy("svc", "3-crash2"),
       {{"svc", {"host1 1", "host2 1", "host3 1"}}},
       one_down,
       deploy("svc", "1")},
      {"stop-first", baseWorld("start-first", "stop-first"), deploy("svc", "2"), at_2, one_down},
      {"pre-stop", baseWorld("ports:", "hooks: {pre_stop: [bin/server]}\nports:"),
       deploy("svc", "2"), at_2, one_down},
      {"passed-socket", baseWorld("main: auto", "main: {socket: true}"), deploy("svc", "2"), at_2,
       one_down},
      {"restarts-dependent", listed, deploy("svc", "2"), followed, one_down},
      {"reloads-dependent", withDependent("reload"), deploy("svc", "2"), followed, one_down},
      {"undo", base, deploy("svc", "3-crash1"), at_1, one_down, deploy("svc", "1")},
      {"rollback", base, rollback("svc", "2"), at_2, one_down},
      {"processes", app, deploy("app", "2"), app_at_2},
      {"processes-undo", app, deploy("app", "3-crash1"), app_at_1, {}, deploy("app", "1")},
      {"processes-rollback", app, rollback("app", "2"), app_at_2},
      {"apply", edited(base, kFirstTwo, "env: {COLOR: red}\n"), apply(), at_1, one_down},
      {"guests-deploy", shop, deploy("shop", "2"), shop_at("host2 2")},
      {"guests-leave", shop, migrate("shop-web/0", "host3"), shop_at("host3 1")},
      {"guests-arrive", withGuests("host1"), migrate("shop-web/0", "host2"), shop_at("host2 1")},
      {"guests-restore", shop, restore_on(""), shop_at("host2 1")},
      {"guests-restore-elsewhere", shop, restore_on("host3"), shop_at("host3 1")},
      {"guests-restore-version", after(shop, deploy("shop", "2")), restoreWithVersion("shop-web/0"),
       shop_at("host2 1")},
      {"apply-removal", removed, apply(), gone},
      {"restart", base, restart("svc"), at_1, one_down},
      {"replica-set-deploy",
       replica_set,
       deploy("svc", "2"),
       {{"svc", {"host1 2", "host2 2", "host3 2"}}},
       one_down},
      {"replica-set-restart", replica_set, restart("svc"), replica_set_at_1, one_down},
      {"replica-set-stop", replica_set, stop("svc/0"), {{"svc", {"host2 1", "host3 1"}}}},
      {"reload", base, reload("svc"), at_1, one_down},
      {"stop", base, stop("svc"), gone},
      {"start", after(base, stop("svc")), start("svc"), at_1},
      {"retire", base, retire("svc"), gone},
      {"migrate", movable, migrate("mov/1", "host3"), {{"mov", {"host1 1", "host3 1"}}}},
      {"peers-migrate", mesh, migrate("mesh/1", "host3"), {{"mesh", {"host1 1", "host3 1"}}}},
      {"peers-addition", grown_mesh, apply(), {{"mesh", {"host1 1", "host2 1", "host3 1"}}}},
      {"drain", movable, drain_victim, {{"svc", {"host1 1"}}, {"mov", {"host1 1", "host3 1"}}}},
      {"undrain", after(base, drain_victim), undrain("host2"), at_1},
      {"rebalance", withCrowded(), rebalance(), {{"mov", {"host1 1", "host2 1"}}}},
      {"scale-up", movable, scale("mov", 3), {{"mov", {"host1 1", "host2 1", "host3 1"}}}},
      {"scale-down", movable, scale("mov", 1), {{"mov", {"host1 1"}}}},
      {"scale-reset",
       after(movable, scale("mov", 1)),
       scale("mov", std::nullopt),
       {{"mov", {"host1 1", "host3 1"}}}},
      {"scaled-deploy", scaled, deploy("mov", "2"), {{"mov", {"host1 2", "host2 2", "host3 2"}}}},
      {"instance-drain", listed, drainInstance("svc/1"), listed_at_1, one_down, {}, {}, {1}},
      {"instance-undrain", taken_out, undrainInstance("svc/1"), listed_at_1, one_down},
      {"sync",
       after(base, withoutQuorum(ops::Action::kStop, "svc/1")),
       sync(),
       {{"svc", {"host1 1"}}}},
  };
}

std::vector<Fault> faults() {
  const auto power_off = [](FakeHost& host) { host.powerOff(); };
  const auto cut = [](FakeHost& host) { host.cut = true; };
  return {
      {"kill",
       [](Process& process, const Scenario&, uint64_t seed) { process.kill(seed % 2 == 0); }},
      {"interrupt", [](Process& process, const Scenario&, uint64_t) { process.interrupt(); }},
      {"lost-reply", [](Process& process, const Scenario&, uint64_t) { process.loseReply(); }},
      {"paused", [](Process& process, const Scenario&, uint64_t) { process.pauseFor(sync()); }},
      {"switchover",
       [](Process& process, const Scenario&, uint64_t) { switchOver(process.world()); }},
      onHosts("host-dies", {kVictim}, power_off),
      onHosts("network-cut", {kVictim}, cut),
      onHosts("disk-full", {kVictim}, [](FakeHost& host) { host.disk_full = true; }),
      onHosts("shim-killed", {kVictim}, [](FakeHost& host) { ++host.connections; }),
      onHosts("sshd-restarted", {kVictim}, [](FakeHost& host) { ++host.sessions; }),
      onHosts("lossy", {kVictim}, [](FakeHost& host) { host.latency = Millis(700); }),
      onHosts("quorum-dies", {2, 3}, power_off),
      onHosts("quorum-cut", {2, 3}, cut),
      onHosts("quorum-falls", {2, 3},
              [](FakeHost& host) { host.shim_runs = host.shim_can_start = false; }),
  };
}

}  // namespace cctl::opsim

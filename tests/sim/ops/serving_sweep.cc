#include "sim/ops/serving_sweep.h"

#include "protocol/diagnostics.h"

namespace cctl::opsim {
namespace {

template <typename Act>
void forEachProcess(FakeHost& host, const Act& act) {
  for (auto& [ref, instance] : host.instances)
    for (auto& [number, generation] : instance.generations)
      if (generation.pid != 0) act(generation);
}

// It runs version 1, and version 2 is known to be good.
World replicated(const std::vector<std::string>& places, const std::string& port,
                 const std::string& upgrade = "") {
  World world;
  putReplicated(world, places.front(), port, upgrade);
  mustRun(world, deploy("svc", "2"));
  putReplicated(world, places.back(), port, upgrade);
  mustRun(world, deploy("svc", "1"));
  return world;
}

void addScenarios(const std::string& port, std::vector<Scenario>& all) {
  using Hosts = std::vector<std::string>;
  const auto add = [&](const std::string& name, const World& world, const Command& command,
                       const Hosts& goal, size_t least = 1) -> Scenario& {
    Scenario& scenario = all.emplace_back(
        Scenario{fmt::format("{}-{}", name, port), world, command, {{"svc", goal}}});
    scenario.least_working["svc"] = least;
    return scenario;
  };
  const World pair = replicated({"{hosts: [host1, host2]}"}, port);
  add("deploy", pair, deploy("svc", "2"), {"host1 2", "host2 2"});
  add("undo", pair, deploy("svc", "3-crash1"), {"host1 1", "host2 1"}).repair = deploy("svc", "1");
  add("rollback", pair, rollback("svc", "2"), {"host1 2", "host2 2"});
  add("restart", pair, restart("svc"), {"host1 1", "host2 1"});
  add("reload", pair, reload("svc"), {"host1 1", "host2 1"});
  add("drain", replicated({"{hosts: [host1, host2]}", "{group: everywhere, count: 2}"}, port),
      drain("host2"), {"host1 1", "host3 1"});
  const World trio = replicated({"{group: everywhere, per_host: 1}"}, port, "min_serving: 2, ");
  add("minimum-restart", trio, restart("svc"), {"host1 1", "host2 1", "host3 1"}, 2);
  // A step that starts first lowers no count, so it passes also below the minimum.
  add("minimum-deploy", trio, deploy("svc", "2"), {"host1 2", "host2 2", "host3 2"},
      port == "auto" ? 1 : 2);
}

// Processes recover by themselves, however long their shims have been waiting to try again.
void recover(World& world) {
  for (auto& [name, host] : world.hosts)
    forEachProcess(host, [](FakeGeneration& one) { one.unready_pid = 0; });
  world.now += protocol::CrashSeries::kStableAfter;
  world.supervise();
}

}  // namespace

void putReplicated(World& world, const std::string& place, const std::string& port,
                   const std::string& upgrade) {
  world.putFile("services/svc.yaml",
                fmt::format("service: svc\nplace: {}\nrun: [bin/server]\nports: {{main: {}}}\n"
                            "health: {{ready: {{tcp: main, interval: 2s}}, start_timeout: 20s}}\n"
                            "upgrade: {{{}drain: 1s}}\n",
                            place, port, upgrade));
}

void breakDisk(World& world, FakeHost& host) {
  host.bad_disk = true;
  forEachProcess(host, [&](FakeGeneration& one) { host.killProcess(one, world.wall()); });
}

void fillDisk(FakeHost& host) {
  host.disk_full = true;
  host.disk_free = 0;
  host.answerWith<protocol::DoctorRequest>(
      [](const FakeHost& own, const protocol::DoctorRequest&) -> Result<protocol::DoctorReply> {
        protocol::DoctorReply reply;
        reply.disk_free = own.disk_free;
        return reply;
      });
}

void failChecks(World& world, FakeHost& host) {
  constexpr Millis kInterval{2'000};
  forEachProcess(host, [&](FakeGeneration& one) {
    one.unready_pid = one.pid;
    one.checks = {.next_at = world.wall() + kInterval,
                  .failing = protocol::FailingCheck{protocol::FailingCheck::kFailuresOfLapse, "503",
                                                    world.wall(), kInterval}};
  });
}

Command allowingDegraded(Command command) {
  command.run = [run = command.run](ops::Operation& operation) {
    operation.allows_degraded = true;
    return run(operation);
  };
  return command;
}

std::vector<Scenario> servingScenarios() {
  std::vector<Scenario> all;
  for (const char* port : {"auto", "9100"}) addScenarios(port, all);
  return all;
}

std::vector<Fault> servingFaults() {
  using Loss = void (*)(World&, FakeHost&);
  const std::pair<const char*, Loss> losses[] = {
      {"dies", [](World& /*world*/, FakeHost& host) { host.powerOff(); }},
      {"crashes", breakDisk},
      {"fails-check", failChecks}};
  std::vector<Fault> all;
  for (const int host : {1, 2})
    for (const auto& loss : losses)
      all.push_back({fmt::format("host{}-{}", host, loss.first),
                     [host, act = loss.second](Process& process, const Scenario&, uint64_t) {
                       act(process.world(), process.afflict(host));
                     },
                     recover});
  return all;
}

}  // namespace cctl::opsim

#include "sim/cluster/cluster.h"

#include "sim/ops/scenarios.h"

namespace cctl::opsim {

const World& deployedWorld() {
  static const World deployed = [] {
    World world(kClusterHosts, "secrets: {token: {env: PATH}}\n");
    world.editFile("cluster.yaml", "groups: {", "groups: {back: \"host[3-5]\", ");
    for (auto& [name, host] : world.hosts) host.features = currentFeatures();
    world.putService("web", "{group: back, count: 2}",
                     "failover: {after: 4s}\nenv: {TOKEN: \"{{secret.token}}\"}\n");
    putDependent(world, "front", "{hosts: [host1, host4]}", "web", "restart");
    world.putService("db", "{group: back, count: 1}");
    world.editFile("services/db.yaml", "order: start-first, drain: 1s}",
                   "drain: 1s}\nstateful: true");
    for (const std::string service : {"web", "front", "db"})
      world.editFile("services/" + service + ".yaml", "health: {", "health: {start_timeout: 8s, ");
    world.putFile("services/job.yaml",
                  "service: job\nplace: {group: back, count: 1}\nrun: [bin/server]\n"
                  "schedule: \"30 2 * * *\"\n");
    for (const char* service : {"web", "front", "db", "job"}) mustRun(world, deploy(service, "1"));
    world.hosts.at(world.desired("db").placement.at(0)).data[{"db", 0}] = "rows";
    return world;
  }();
  return deployed;
}

Cluster::Cluster(Mutant without) : mutant(std::move(without)) {
  world.programs = [this](const protocol::GenerationSpec& spec, const std::string& host) {
    const auto found = broken.find({host, spec.service});
    Program program(found == broken.end() ? behaviorByName(spec, host) : found->second);
    program.startup = Millis(200);
    return program;
  };
}

Cut Cluster::cut(const std::string& master, const FakeHost& host) const {
  if (host.cut) return Cut::kBothWays;
  const auto found = cuts.find({master, host.name});
  return found == cuts.end() ? Cut::kNone : found->second;
}

bool Cluster::talks(const std::string& master, const FakeHost& host) const {
  return host.reachable() && host.shim_runs && cut(master, host) == Cut::kNone;
}

bool Cluster::hasQuorum(const std::string& master) const {
  const std::vector<HostName>& members = world.inventory()->registry_hosts;
  const auto answering = std::count_if(members.begin(), members.end(), [&](const HostName& one) {
    return talks(master, world.hosts.at(one.str()));
  });
  return answering > std::ssize(members) / 2;
}

void Cluster::log(const std::string& line) {
  const Millis elapsed = world.now - deployedWorld().now;
  trace.push_back(fmt::format("{:8.3f} {}", static_cast<double>(elapsed.count()) / 1000, line));
}

void Cluster::report(const std::string& who, const Violations& found) {
  for (const std::string& one : found) {
    violations.push_back(fmt::format("{}: {}", who, one));
    log("VIOLATION: " + violations.back());
  }
}

}  // namespace cctl::opsim

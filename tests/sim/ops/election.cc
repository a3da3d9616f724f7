#include "sim/ops/election.h"

#include <algorithm>

namespace cctl::opsim {
namespace {

using Candidates = std::map<std::string, std::vector<FakeGeneration*>>;  // by service

// The others lose their role.
Candidates findCandidates(World& world) {
  Candidates replica_sets;
  for (auto& [name, host] : world.hosts)
    for (auto& [ref, instance] : host.instances)
      for (auto& [number, one] : instance.generations) {
        if (!one.spec || one.spec->primary_probe.empty()) continue;
        if (one.ready() && !host.cut && one.lagging_pid != one.pid)
          replica_sets[ref.service].push_back(&one);
        else
          one.primary_pid = 0;
      }
  return replica_sets;
}

void applySettingsOfPrimaries(World& world, const Candidates& replica_sets) {
  for (auto& [name, host] : world.hosts) host.refused_by_primary.clear();
  for (const auto& [service, members] : replica_sets) {
    const FakeGeneration* primary = *std::ranges::find_if(members, &FakeGeneration::isPrimary);
    if (!primary->spec->env.contains("REFUSE_STANDBYS")) continue;
    const std::string own = hostOfPrimary(world, service);
    for (auto& [name, host] : world.hosts)
      if (name != own) host.refused_by_primary.insert(service);
  }
}

}  // namespace

// A former primary comes last, as it would while it restarts.
void electPrimaries(World& world) {
  const Candidates replica_sets = findCandidates(world);
  for (const auto& [service, members] : replica_sets) {
    if (std::ranges::any_of(members, &FakeGeneration::isPrimary)) continue;
    FakeGeneration* winner = std::ranges::min(members, {}, &FakeGeneration::primary_pid);
    winner->primary_pid = winner->pid;
  }
  applySettingsOfPrimaries(world, replica_sets);
}

void switchOver(World& world) {
  electPrimaries(world);
  for (auto& [service, members] : findCandidates(world)) {
    const auto old = std::ranges::find_if(members, &FakeGeneration::isPrimary);
    FakeGeneration* next = old + 1 == members.end() ? members.front() : old[1];
    (*old)->primary_pid = 0;
    next->primary_pid = next->pid;
  }
}

std::string hostOfPrimary(const World& world, const std::string& service) {
  for (const auto& [name, host] : world.hosts)
    if (std::ranges::any_of(host.statuses(service), &protocol::InstanceStatus::isPrimary))
      return name;
  return "";
}

void putReplicaSet(World& world, const std::string& service, const std::string& place,
                   const std::string& more) {
  world.putFile("services/" + service + ".yaml",
                fmt::format("service: {}\nplace: {}\nrun: [bin/server]\nports: {{main: auto}}\n"
                            "stateful: true\nprimary: {{http: \"main:/primary\"}}\n"
                            "health: {{ready: {{tcp: main}}, start_timeout: 8s}}\n{}",
                            service, place, more));
}

}  // namespace cctl::opsim

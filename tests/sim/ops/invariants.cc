#include "sim/ops/invariants.h"

#include <algorithm>

#include "ops/core/render.h"

namespace cctl::opsim {
namespace {

void checkProcesses(const World& world, const std::string& service, Violations& found) {
  const ops::Desired desired = world.desired(service);
  if (!desired.rolling_to.empty() || !desired.moving.empty())
    found.push_back(service + " has an unfinished rollout");
  std::vector<std::string> expected;
  for (const auto& [index, host] : desired.placement)
    if (!desired.held.contains(index)) expected.push_back(host + " " + desired.version);
  const auto compare = [&](const char* what, const std::vector<std::string>& actual) {
    if (!std::is_permutation(actual.begin(), actual.end(), expected.begin(), expected.end()))
      found.push_back(fmt::format("{}: {} [{}], desired [{}]", service, what,
                                  fmt::join(actual, ", "), fmt::join(expected, ", ")));
  };
  compare("published", world.serving(service));
  compare("running", world.running(service));
}

bool hasProcess(const FakeHost& host, const protocol::InstanceRef& ref) {
  return host.instances.contains(ref) &&
         std::ranges::any_of(host.instances.at(ref).generations,
                             [](const auto& one) { return one.second.pid != 0; });
}

bool usesReplacedCopy(const World& world, const FakeHost& host, const FakeGeneration& user) {
  const protocol::InstanceRef owner = user.spec->dataOwner();
  if (user.data_copy != host.data_copies.at(owner)) return true;
  return !hasProcess(host, owner) && std::ranges::any_of(world.hosts, [&](const auto& other) {
    return hasProcess(other.second, owner);
  });
}

void checkOrderOfGuests(const FakeHost& host, Violations& found) {
  for (const std::string& guest : host.stopped_late)
    found.push_back(fmt::format("{} still ran on {} when its owner stopped", guest, host.name));
  for (const protocol::InstanceStatus& one : host.statuses(""))
    if (const auto replaced = host.replaced_versions.find({one.data_of, 0});
        one.pid != 0 && replaced != host.replaced_versions.end() && replaced->second == one.version)
      found.push_back(fmt::format("{} runs the replaced version {} on restored data", one.service,
                                  one.version));
}

void checkDependencies(const World& world, const Manifest& manifest, Violations& found) {
  ops::EndpointsByService current;
  for (const ServiceName& needed : manifest.depends_on)
    current[needed] = world.undrained(needed.str());
  for (const Endpoint& endpoint : world.endpoints(manifest.service.str()))
    if (const FakeGeneration* generation = world.answering(endpoint);
        generation && generation->spec->needs != ops::needsOf(current))
      found.push_back(endpoint.instance.text() + " runs with outdated endpoints");
}

}  // namespace

Violations checkNotPublished(const World& world, const std::string& host, const EndedProcess& ended,
                             bool restarted) {
  // Generations that share a passed socket replace each other behind one endpoint.
  if (!restarted && world.hosts.at(host).listening(ended.ref, ended.ports)) return {};
  bool published = false;
  bool others_serve = false;
  for (const Endpoint& one : world.endpoints(ended.ref.service)) {
    if (!one.primary_probe.empty()) return {};  // its clients probe it
    const FakeHost& there = world.hosts.at(one.host.str());
    if (one.instance.index == ended.ref.index && one.host.str() == host)
      published = std::map<std::string, int>(one.ports.begin(), one.ports.end()) == ended.ports;
    else if (one.state == EndpointState::kReady && there.reachable() && there.shim_runs &&
             there.sessions == 0 && !there.was_cut_off && world.answering(one))
      others_serve = true;
  }
  if (!published || (restarted && !others_serve)) return {};
  return {fmt::format("{}/{} was stopped on {} while it was published", ended.ref.service,
                      ended.ref.index, host)};
}

Violations checkAvailability(const World& world, const std::string& service, size_t most,
                             const std::set<std::string>& excused) {
  size_t down = 0;
  for (const auto& [index, host] : world.desired(service).placement) {
    const auto& instances = world.hosts.at(host).instances;
    const auto found = instances.find({service, index});
    const auto is_ready = [](const auto& one) { return one.second.ready(); };
    const bool up =
        found != instances.end() &&
        std::any_of(found->second.generations.begin(), found->second.generations.end(), is_ready);
    if (!up && !excused.contains(host)) ++down;
  }
  if (down <= most) return {};
  return {fmt::format("{} instances of {} are down; the limit is {}", down, service, most)};
}

Violations checkOthersWork(const World& world, const std::string& ended_on,
                           const EndedProcess& ended, size_t least) {
  std::set<int> working;
  for (const auto& [name, host] : world.hosts)
    for (const auto& [ref, instance] : host.instances)
      for (const auto& [number, generation] : instance.generations)
        if (host.powered && ref.service == ended.ref.service && generation.ready() &&
            generation.unready_pid != generation.pid &&
            // not one that has restarted
            (name != ended_on || ref != ended.ref || generation.ports != ended.ports))
          working.insert(ref.index);
  if (!ended.worked || working.size() >= least) return {};
  return {fmt::format("{}/{} was stopped while {} others worked; {} must", ended.ref.service,
                      ended.ref.index, working.size(), least)};
}

Violations checkDataIsCurrent(const World& world) {
  if (std::ranges::none_of(world.inventory()->services,
                           [](const auto& one) { return one.second.isGuest(); }))
    return {};
  Violations found;
  for (const auto& [name, host] : world.hosts)
    for (const auto& [ref, instance] : host.instances)
      for (const auto& [number, generation] : instance.generations)
        if (generation.pid != 0 && usesReplacedCopy(world, host, generation))
          found.push_back(
              fmt::format("{}/{} runs on a replaced copy on {}", ref.service, ref.index, name));
  for (const auto& [name, host] : world.hosts) checkOrderOfGuests(host, found);
  return found;
}

Violations checkEndpointsAnswer(const World& world) {
  Violations found;
  for (const std::string& service : world.keysBelow("endpoints/"))
    for (const Endpoint& one : world.endpoints(service))
      if (one.state == EndpointState::kReady && world.hosts.at(one.host.str()).powered &&
          !world.answering(one))
        found.push_back(
            fmt::format("{} is published on {} but does not answer", one.instance, one.host));
  return found;
}

Violations checkConverged(const World& world) {
  Violations found = checkDataIsCurrent(world);
  for (const std::string& lock : world.keysBelow("lock/"))
    found.push_back(lock + " is still locked");
  std::set<std::string> services = world.keysBelow("desired/");
  for (const auto& [name, host] : world.hosts)
    for (const auto& [ref, instance] : host.instances) services.insert(ref.service);
  for (const std::string& service : services) checkProcesses(world, service, found);
  for (const auto& [service, manifest] : world.inventory()->services)
    if (!manifest.depends_on.empty()) checkDependencies(world, manifest, found);
  for (const std::string& service : world.keysBelow("endpoints/")) {
    const uint64_t revision = world.registers.at("endpoints/" + service).revision;
    for (const auto& [name, host] : world.hosts)
      if (!host.names.contains(service) || host.names.at(service).revision != revision)
        found.push_back(fmt::format("{} lacks revision {} of {}", name, revision, service));
  }
  return found;
}

}  // namespace cctl::opsim

#include "sim/cluster/cluster.h"

namespace cctl::opsim {

Cluster::Cluster(Mutant without, Setup chosen) : mutant(std::move(without)), setup(chosen) {
  world.programs = [this](const protocol::GenerationSpec& spec, const std::string& host) {
    if (spec.service.starts_with("shop-") && !hasRunHook(spec.version))
      reportOnce("hook",
                 fmt::format("{} {} starts before pre_deploy has run", spec.service, spec.version));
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
  return host.reachable() && host.shim_runs && cut(master, host) == Cut::kNone &&
         !locked_out.contains(host.name);
}

bool Cluster::servesClients(const Endpoint& endpoint) const {
  const FakeHost& host = world.hosts.at(endpoint.host.str());
  const FakeGeneration* process = world.answering(endpoint);
  return host.powered && !host.cut && !stalled.contains(host.name) && process != nullptr &&
         process->unready_pid != process->pid;
}

bool Cluster::wasHarmedLately(const std::string& host) const {
  const auto last = harmed.find(host);
  return last != harmed.end() && world.now - last->second < Millis(15'000);
}

bool Cluster::hasQuorum(const std::string& master) const {
  const std::vector<HostName>& members = world.inventory()->registry_hosts;
  const auto answering = std::count_if(members.begin(), members.end(), [&](const HostName& one) {
    return talks(master, world.hosts.at(one.str()));
  });
  return answering > std::ssize(members) / 2;
}

void Cluster::log(const std::string& line) {
  const Millis elapsed = world.now - began;
  trace.push_back(fmt::format("{:8.3f} {}", static_cast<double>(elapsed.count()) / 1000, line));
}

bool Cluster::wasLogged(const std::string& text) const {
  return std::ranges::any_of(trace, [&](const std::string& line) { return line.contains(text); });
}

bool Cluster::hasRunHook(const std::string& version) const {
  return std::ranges::any_of(world.hosts, [&](const auto& host) {
    return std::ranges::any_of(host.second.runs,
                               [&](const auto& run) { return run.second == version; });
  });
}

const std::shared_ptr<const Inventory>& Cluster::inventoryWith(const Checkout& edits) const {
  return edits == Checkout() ? world.inventory() : inventoryOf(edits, setup.with_shop);
}

void Cluster::reportOnce(const std::string& who, const std::string& violation) {
  if (std::ranges::count(violations, fmt::format("{}: {}", who, violation)) == 0)
    report(who, {violation});
}

void Cluster::report(const std::string& who, const Violations& found) {
  for (const std::string& one : found) {
    violations.push_back(fmt::format("{}: {}", who, one));
    log("VIOLATION: " + violations.back());
  }
}

}  // namespace cctl::opsim

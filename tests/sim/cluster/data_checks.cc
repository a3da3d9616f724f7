#include "sim/cluster/data_checks.h"

namespace cctl::opsim {
namespace {

// Less than the wait at boot, so that a copy which the leader leaves there is noticed.
constexpr Millis kLeaderActsWithin{12'000};

bool hasProcess(const FakeInstance& instance) {
  return std::ranges::any_of(instance.generations,
                             [](const auto& one) { return one.second.pid != 0; });
}

}  // namespace

// After a restore, the registry itself may name the outdated copy.
void DataChecks::check(const std::string& leader) {
  const World& world = cluster_.world;
  if (cluster_.registry_was_restored) return;
  noteGivenUp(leader);
  if (const uint64_t now = world.registers.at("endpoints/db").revision;
      std::exchange(revision_, now) != now)
    endpoints_ = world.endpoints("db");
  for (const Endpoint& one : endpoints_)
    if (one.state == EndpointState::kReady && !world.hosts.at(one.host.str()).cut &&
        world.answering(one) != nullptr)
      write(one);
  checkRunsOnce();
}

void DataChecks::endRestore(const Report& report) {
  if ((report.was_refused || report.verdict == Verdict::kRolledBack) && --restores_allowed_ < 0)
    cluster_.reportOnce("data", "a restore was rolled back, and its data is served");
}

void DataChecks::noteGivenUp(const std::string& leader) {
  const World& world = cluster_.world;
  const auto is_locked = [&](const char* key) { return !world.read(key).value.isNull(); };
  for (const auto& [name, host] : world.hosts) {
    const bool is_reached = host.reachable() && host.shim_runs;
    for (Waiver& waiver : commands) {
      const bool is_unknown = waiver.host5 && name == "host5";
      if (is_unknown || (waiver.hosts && !is_reached)) exempt_[name] = world.now;
      if (waiver.data && !is_reached && is_locked("lock/db")) waiver.lost.insert(name);
      for (auto& [index, last] : written_)
        last.is_given_up |= waiver.data && last.host == name &&
                            (is_unknown || !is_reached || waiver.lost.contains(name) ||
                             !host.data.contains({"db", index}));
    }
    // A move that loses its target cannot stop the process there. No client is sent to it.
    const bool is_led = !leader.empty() && cluster_.talks(leader, host);
    for (const auto& [ref, instance] : host.instances)
      if (instance.in_handover && !is_led && hasProcess(instance)) exempt_[name] = world.now;
    if (!exempt_.contains(name)) continue;
    if (!is_led || !cluster_.hasQuorum(leader) || is_locked("lock/db") || is_locked("lock/job"))
      exempt_[name] = world.now;
    if (world.now - exempt_[name] > kLeaderActsWithin) exempt_.erase(name);
  }
}

void DataChecks::write(const Endpoint& endpoint) {
  const int index = endpoint.instance.index;
  const std::string& host = endpoint.host.str();
  std::string& rows = cluster_.world.hosts.at(host).data[{"db", index}];
  LastWrite& last = written_.try_emplace(index, LastWrite{host, rows}).first->second;
  if (rows == kRestoredData && restores_allowed_ > 0)
    --restores_allowed_;
  else if (rows != last.rows && !last.is_given_up)
    cluster_.reportOnce("data", fmt::format("lost write: {} on {} lacks what {} has acknowledged",
                                            endpoint.instance, host, last.host));
  rows = std::to_string(++writes_);
  // Until clients follow a recorded move, they write to the data that was given up.
  const bool is_given_up =
      last.is_given_up && !ops::isPlacedOn(cluster_.world.desired("db"), index, endpoint.host);
  last = {host, rows, is_given_up};
}

void DataChecks::checkRunsOnce() {
  std::map<protocol::InstanceRef, std::vector<std::string>> running;
  for (const auto& [name, host] : cluster_.world.hosts)
    for (const auto& [ref, instance] : host.instances)
      if ((ref.service == "db" || (ref.service == "job" && !instance.in_handover)) &&
          hasProcess(instance))
        running[ref].push_back(name);
  for (auto& [ref, hosts] : running) {
    saw_second_copy |= hosts.size() > 1;
    std::erase_if(hosts, [&](const std::string& host) { return exempt_.contains(host); });
    if (hosts.size() > 1)
      cluster_.reportOnce("data", fmt::format("runs twice: {}/{} on {}", ref.service, ref.index,
                                              fmt::join(hosts, " and ")));
  }
}

}  // namespace cctl::opsim

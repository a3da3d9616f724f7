#include "ops/state/supervision.h"

#include <algorithm>

#include "ops/state/record_codec.h"
#include "ops/state/records.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {

CCTL_DESCRIBE(LeaderRecord) { v("name", m.name), v("id", m.id), v("term", m.term); }
CCTL_DESCRIBE(DownMark) { v("since", m.since), v("by", m.by), v("reason", m.reason); }
CCTL_DESCRIBE(FailoverSwitch) {
  v("paused_by", m.paused_by), v("paused_at", m.paused_at), v("released", m.released);
  v.added("paused_until", m.paused_until);
}

namespace {

constexpr char kSwitchKey[] = "failover";
constexpr std::string_view kDownPrefix = "down/";
constexpr size_t kBrakeHosts = 3;
constexpr size_t kBrakePercent = 40;

std::string downKey(const HostName& host) { return std::string(kDownPrefix) + host.str(); }

}  // namespace

JsonText encodeLeader(const LeaderRecord& leader) { return writeRecord(leader); }

Result<LeaderRecord> decodeLeader(const protocol::RegisterValue& value) {
  return readRecord<LeaderRecord>(value.value, kLeaderKey);
}

Result<bool> markDown(registry::Registers& registers, const HostName& host, const DownMark& mark,
                      const std::function<bool()>& still_leads) {
  CCTL_TRY(const protocol::RegisterValue now, registers.read(downKey(host)));
  if (!now.value.isNull() || !still_leads()) return false;
  CCTL_TRY(const auto reply, registers.write(downKey(host), now.revision, writeRecord(mark)));
  if (!reply.swapped || still_leads()) return reply.swapped;
  CCTL_CHECK(registers.write(downKey(host), reply.current.revision, JsonText{}));
  return false;
}

Result<bool> clearDown(registry::Registers& registers, const HostName& host) {
  CCTL_TRY(const protocol::RegisterValue now, registers.read(downKey(host)));
  if (now.value.isNull()) return false;
  CCTL_TRY(const auto reply, registers.write(downKey(host), now.revision, JsonText{}));
  return reply.swapped;
}

Result<std::set<HostName>> readDownHosts(registry::Registers& registers) {
  CCTL_TRY(const std::vector<std::string> keys, registers.list(std::string(kDownPrefix)));
  std::set<HostName> hosts;
  for (const std::string& key : keys) hosts.emplace(key.substr(kDownPrefix.size()));
  return hosts;
}

Result<FailoverSwitch> readFailoverSwitch(registry::Registers& registers) {
  return readRecord<FailoverSwitch>(registers, kSwitchKey);
}

Result<void> updateFailoverSwitch(registry::Registers& registers,
                                  const std::function<void(FailoverSwitch&)>& change) {
  CCTL_CHECK(updateRecord<FailoverSwitch>(registers, kSwitchKey, change));
  return {};
}

std::string brakeReason(std::set<HostName> down, size_t host_count, const FailoverSwitch& state,
                        const std::set<HostName>& drained) {
  for (const HostName& host : drained) down.erase(host);
  host_count -= std::min(host_count, drained.size());
  const bool is_mass_loss =
      down.size() >= kBrakeHosts && down.size() * 100 > host_count * kBrakePercent;
  if (!is_mass_loss ||
      std::includes(state.released.begin(), state.released.end(), down.begin(), down.end()))
    return {};
  return fmt::format(
      "{} of {} hosts are down, so no instance is moved; if they are really lost, run 'clusterctl "
      "failover resume'",
      down.size(), host_count);
}

std::string Supervision::brake(size_t host_count) const {
  std::set<HostName> hosts;
  for (const auto& [host, mark] : down) hosts.insert(host);
  return brakeReason(hosts, host_count, failover, drained);
}

Result<Supervision> readSupervision(registry::Registers& live) {
  CCTL_TRY(auto registers,
           registry::RegisterSnapshot::take(live, {.keys = {kLeaderKey, kSwitchKey, kObstaclesKey},
                                                   .prefixes = {std::string(kDownPrefix)}}));
  Supervision all;
  CCTL_TRY(const protocol::RegisterValue leader, registers.read(kLeaderKey));
  CCTL_TRY(all.leader, decodeLeader(leader));
  all.has_leader = !all.leader.name.empty() && leader.age <= kLeaderLease;
  CCTL_TRY(all.failover, readFailoverSwitch(registers));
  if (leader.revision == 0) return all;  // only a leader marks hosts
  if (all.has_leader) {
    CCTL_TRY(all.obstacles, readObstacles(registers, all.leader.term));
  }
  CCTL_TRY(const std::set<HostName> hosts, readDownHosts(registers));
  for (const HostName& host : hosts) {
    CCTL_TRY(const protocol::RegisterValue value, registers.read(downKey(host)));
    if (value.value.isNull()) continue;
    CCTL_TRY(all.down[host], readRecord<DownMark>(value.value, downKey(host)));
  }
  if (all.down.size() >= kBrakeHosts) {
    CCTL_TRY(all.drained, readDrained(registers));
  }
  return all;
}

std::map<HostName, Error> findKnownDown(registry::Registers& registers) {
  std::map<HostName, Error> errors;
  const Result<Supervision> supervision = readSupervision(registers);
  if (!supervision || !supervision->has_leader) return errors;
  for (const auto& [host, mark] : supervision->down)
    errors[host] = {Code::kUnreachable,
                    fmt::format("{}: the master reports that the host is down", host)};
  return errors;
}

}  // namespace cctl::ops

// The registers that masters and commands share: `leader`, `down/H` and `failover`.
#pragma once

#include <map>
#include <set>
#include <string>

#include "model/core/names.h"
#include "ops/state/obstacles.h"
#include "registry/register.h"

namespace cctl::ops {

constexpr Millis kLeaderLease{3'000};
constexpr char kLeaderKey[] = "leader";

struct LeaderRecord {
  std::string name{};  // empty: the last leader has resigned
  std::string id{};    // of the process
  uint64_t term = 0;
  bool operator==(const LeaderRecord&) const = default;
};
JsonText encodeLeader(const LeaderRecord& leader);
// An empty record for a register that was never written.
[[nodiscard]] Result<LeaderRecord> decodeLeader(const protocol::RegisterValue& value);

// The leader's verdict that a host is down.
struct DownMark {
  WallTime since{};  // of the last heartbeat
  std::string by{};
  std::string reason{};
};
// Keeps an existing mark. True if this call wrote it. A registry call can outlast the leader's
// lease, so a mark is written, and kept, only while `still_leads` holds.
[[nodiscard]] Result<bool> markDown(registry::Registers& registers, const HostName& host,
                                    const DownMark& mark, const std::function<bool()>& still_leads);
// True if this call removed it.
[[nodiscard]] Result<bool> clearDown(registry::Registers& registers, const HostName& host);
[[nodiscard]] Result<std::set<HostName>> readDownHosts(registry::Registers& registers);

struct FailoverSwitch {
  std::string paused_by{};  // empty: not paused
  WallTime paused_at{};
  std::set<HostName> released{};  // hosts that were down when an operator released the brake
  WallTime paused_until{};        // the leader then ends the pause

  // Version 0.2.0 keeps the end of an earlier pause.
  bool hasEnd() const { return !paused_by.empty() && paused_until > paused_at; }
  bool operator==(const FailoverSwitch&) const = default;
};
[[nodiscard]] Result<FailoverSwitch> readFailoverSwitch(registry::Registers& registers);
[[nodiscard]] Result<void> updateFailoverSwitch(registry::Registers& registers,
                                                const std::function<void(FailoverSwitch&)>& change);

// Why so many hosts are down that nothing may move; empty if the brake is off.
// Drained hosts may be switched off, so they do not count.
std::string brakeReason(std::set<HostName> down, size_t host_count, const FailoverSwitch& state,
                        const std::set<HostName>& drained = {});

struct Supervision {
  LeaderRecord leader{};
  bool has_leader = false;  // its lease is live
  std::map<HostName, DownMark> down{};
  FailoverSwitch failover{};
  std::set<HostName> drained{};  // read only if the brake might be on
  Obstacles obstacles{};         // of the live leader

  std::string brake(size_t host_count) const;
};
[[nodiscard]] Result<Supervision> readSupervision(registry::Registers& registers);

// The errors with which a command skips the hosts that a live leader has marked as down.
std::map<HostName, Error> findKnownDown(registry::Registers& registers);

}  // namespace cctl::ops

// Failover: starts lost instances on other hosts. It needs the service's lock.
#pragma once

#include "ops/engine/effects.h"
#include "ops/plan/differences.h"
#include "ops/plan/progress.h"

namespace cctl::ops {

// What the leader contributes to a failover.
struct FailoverSetting {
  std::set<HostName> closed{};                      // not to be used, beside the drained ones
  std::map<std::string, std::string> seen_specs{};  // see targetAfterLoss()
  std::set<InstanceId> tried{};                     // given up on by a shim, and already moved once
  // Calls `choose` once with the hosts' load, and reserves room for its moves.
  using Choose = std::function<std::vector<Move>(const HostLoad&)>;
  std::function<void(const Choose&)> reserve = [](const Choose& choose) { choose({}); };
  // Called once the registry has a replacement. The caller pushes the endpoints to the hosts.
  std::function<void()> on_published = [] {};
};

struct FailoverOutcome {
  std::vector<Move> moved;
  Placement stuck;                        // no host can take them
  std::vector<InstanceFailure> failures;  // on the hosts that were chosen
  std::set<InstanceId> given_up;          // of those that were tried, the ones whose host is up
};

// Starts replacements on other hosts, and records and publishes each as soon as it is ready. It
// moves nothing while failover is paused or the brake is on. An interruption leaves an orphan
// before the record, and a ready but unpublished instance after it. The caller reconfigures
// dependent services.
[[nodiscard]] Result<void> failOver(Operation& operation, Lease& lease, const Snapshot& snapshot,
                                    const std::vector<StateDifference>& differences,
                                    const FailoverSetting& setting, FailoverOutcome& outcome);

}  // namespace cctl::ops

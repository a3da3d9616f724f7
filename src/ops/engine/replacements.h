// Failover: starts lost instances on other hosts. It needs the service's lock.
#pragma once

#include "model/place/occupancy.h"
#include "ops/core/lost_runs.h"
#include "ops/effects/effects.h"
#include "ops/plan/find_drift.h"
#include "ops/plan/progress.h"

namespace cctl::ops {

// What the leader contributes to a failover.
struct FailoverSetting {
  std::set<HostName> failed_on{};                   // the last replacements did not start there
  std::map<std::string, std::string> seen_specs{};  // see targetAfterLoss()
  std::set<InstanceId> tried{};                     // given up on by a shim, and already moved once
  JobReports job_reports{};                         // also those of hosts that are down
  // Calls `choose` once, and reserves room for its moves. Unset: the registry says what is where.
  using Choose = std::function<std::vector<Move>(const Occupancy&)>;
  std::function<void(const std::set<HostName>& drained, const Choose&)> reserve{};
  // Called once the registry has a replacement. The caller pushes the endpoints to the hosts.
  std::function<void()> on_published = [] {};
  // Called after that for each instance that has left a lost host, from any thread.
  std::function<void(const Move&)> on_replaced = [](const Move&) {};
};

struct FailoverOutcome {
  std::vector<Move> moved;
  Placement stuck;                        // no host can take them
  std::string why_stuck;                  // the hosts by reason
  std::vector<InstanceFailure> failures;  // on the hosts that were chosen
  std::set<InstanceId> given_up;          // of those that were tried, the ones whose host is up
  std::set<InstanceId> unanswered;        // and the ones that answered no witness
};

// Starts replacements on other hosts, and records and publishes each as soon as it is ready. It
// moves nothing while failover is paused or the brake is on. An interruption leaves an orphan
// before the record, and a ready but unpublished instance after it. The caller reconfigures
// dependent services.
[[nodiscard]] Result<void> failOver(Operation& operation, Lease& lease, const Snapshot& snapshot,
                                    const std::vector<Drift>& differences,
                                    const FailoverSetting& setting, FailoverOutcome& outcome);

}  // namespace cctl::ops

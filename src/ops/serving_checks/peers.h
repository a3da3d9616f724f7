// Asks the hosts whether a service can spare instances now. ops/serving has the rules. This folder
// gathers the facts for them, because those change while a plan runs.
//
// Before a plan, a command checks:
// 1. that no client would be cut off from the service (stranded_clients.h);
// 2. that each dependent service keeps its `upgrade.min_serving` (dependent_minimum.h);
// 3. that each host has the space for a new generation (full_hosts.h).
//
// While a plan or its undo runs, the executor checks:
// 4. before each withdrawal and after each drain, that enough other instances serve (this file). An
//    instance whose host does not answer counts as serving if another host can connect to it;
// 5. before each wave, the roles in a replica set (replica_set.h);
// 6. before each stop, that no proxy's view still sends clients there (view_checks.h);
// 7. after a start or a reload, that the instance stays ready (lapses.h, reload_checks.h).
#pragma once

#include "ops/effects/execution.h"
#include "ops/plan/intent.h"
#include "ops/serving/availability.h"

namespace cctl::ops {

struct ObservedPeers {
  Snapshot snapshot;
  std::set<InstanceId> serving;

  std::map<Version, size_t> servingByVersion() const;
  // The placed instances that do not serve, except those that an operator has stopped or drained.
  std::vector<InstanceId> down() const;
};
// Observes all instances of the plan's service. It does not wait for hosts that the plan has given
// up.
[[nodiscard]] Result<ObservedPeers> observePeers(const Execution& run, const Progress& progress);
[[nodiscard]] Result<ObservedPeers> observePeers(const Operation& operation,
                                                 const ServiceName& service,
                                                 const std::set<HostName>& given_up);

// Why the `leaving` instances may not go now. Nullopt if `keeps` others serve, or if none of them
// could serve anyway. It asks few hosts if all is well.
[[nodiscard]] Result<std::optional<Shortfall>> askPeers(const Execution& run,
                                                        const std::vector<InstanceId>& leaving,
                                                        size_t keeps, const Progress& progress);

// For an instance whose host the plan has lost: whether the process that had its clients before the
// plan may still have them. It may unless it was stopped, the leader calls its host down, or
// another host cannot connect to it.
bool mayStillServe(const Execution& run, const InstanceId& id, const Progress& progress);

// Whether the master has found a host of the service to be down since the plan began.
bool awaitsFailover(const Execution& run, const Progress& progress);

enum class Patience {
  kWaits,    // for instances that may return, up to `health.start_timeout`
  kAssumes,  // that they will; for a preview
};
// Before any change: kRefused if the plan would leave fewer instances than `upgrade.min_serving`,
// of its own service or of one that restarts for it.
[[nodiscard]] Result<void> requireMinServing(Operation& operation, const Planned& planned,
                                             Patience patience);

}  // namespace cctl::ops

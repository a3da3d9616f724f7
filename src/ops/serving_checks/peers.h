// Asks the hosts whether a service can spare instances now. ops/serving/availability.h has the
// rules. An instance whose host does not answer counts as serving if another host can connect to
// it.
#pragma once

#include "ops/effects/execution.h"
#include "ops/plan/intent.h"
#include "ops/serving/availability.h"

namespace cctl::ops {

struct ObservedPeers {
  Snapshot snapshot;
  std::set<InstanceId> serving;
};
// All instances of the plan's service. It does not wait for hosts that the plan has given up.
[[nodiscard]] Result<ObservedPeers> observePeers(const Execution& run, const Progress& progress);
[[nodiscard]] Result<ObservedPeers> observePeers(const Operation& operation,
                                                 const ServiceName& service,
                                                 const std::set<HostName>& given_up);

// Nullopt if `keeps` others serve, or if none of `leaving` could. It asks few hosts if all is well.
[[nodiscard]] Result<std::optional<Shortfall>> askPeers(const Execution& run,
                                                        const std::vector<InstanceId>& leaving,
                                                        size_t keeps, const Progress& progress);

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

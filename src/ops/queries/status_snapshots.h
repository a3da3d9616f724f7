// The snapshots in which `status` and `doctor` find differences.
#pragma once

#include "ops/queries/status_feed.h"

namespace cctl::ops {

using HostReports = std::map<HostName, Result<HostReport>>;

// The snapshot of the empty name has the settings of the hosts.
Snapshot snapshotFrom(const WantedView& wanted, const HostReports& reports,
                      const ServiceName& service);
// Observes renderings, routes, their errors and settings on the hosts that have answered. `only`
// may be null.
void addDetails(Operation& operation, const HostReports& reports, const Target* only,
                WantedView& wanted);

}  // namespace cctl::ops

// The snapshots in which `status` and `doctor` find drift.
//
// This folder has the commands that only read: `status`, `logs`, `clients`, `cores`, `doctor`,
// `tunnel`, and the conditions of a playbook. They follow these rules:
// 1. They take no lock, and change no instance and no register.
// 2. A host that does not answer is a part of the result. It delays no other host (status_feed.h).
// 3. Without a quorum, they use the hosts' copies of the endpoints (known_names.h).
// 4. They return values. src/cli formats those as text or JSON.
//
// `status` decides nothing by itself. It builds the master's model from one look at the hosts, and
// calls the same currentProblems() in serve/core.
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

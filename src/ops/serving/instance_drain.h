// Takes an instance out of traffic and keeps its process, and returns it. Pure.
//
// The only record is the state `draining` of its endpoint. Repairs and health checks leave that
// state alone, and the shim suspends its restarts for liveness and memory. `undrain` ends it, and
// so does whatever publishes or withdraws the instance: a restart, a stop or a replacement.
#pragma once

#include "model/plan/plan.h"
#include "ops/core/snapshot.h"

namespace cctl::ops {

// The plan that takes `instances` out of traffic. For those that are not `reachable`, it does not
// wait for clients to leave.
Plan planInstanceDrain(const Snapshot& snapshot, const Placement& instances,
                       const Placement& reachable, Millis wait);
// The plan that returns drained instances to traffic, if they pass their readiness check.
Plan planInstanceUndrain(const Snapshot& snapshot, const Placement& instances);

// kRefused for a job, a replica set, an instance without an endpoint, and unless `allows_degraded`,
// one that its service cannot spare. `serving` are those that serve now.
[[nodiscard]] Result<void> checkMayDrain(const Snapshot& snapshot, const Manifest& manifest,
                                         const Placement& instances,
                                         const std::set<InstanceId>& serving, bool allows_degraded);

std::vector<InstanceId> withoutDrained(const Snapshot& snapshot, std::vector<InstanceId> ids);

}  // namespace cctl::ops

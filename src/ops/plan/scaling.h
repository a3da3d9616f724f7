// Decides how a change of the number of instances treats hosts that are down.
#pragma once

#include "model/place/placement.h"
#include "ops/plan/snapshot.h"

namespace cctl::ops {

// `placed` without as many instances on `down` hosts as exceed `count`, the highest first.
Placement withoutSurplusOn(const std::set<HostName>& down, Placement placed, size_t count);
// kUnreachable if `after` drops an instance that is up, and keeps only those on `down` hosts.
[[nodiscard]] Result<void> checkAnyStaysUp(const ServiceName& service, const Desired& before,
                                           const Placement& after, const std::set<HostName>& down);

}  // namespace cctl::ops

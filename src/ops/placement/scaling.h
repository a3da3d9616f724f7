// Decides how the number of instances changes. Pure.
//
// `scale` sets a count that stands in for the manifest's. It lasts through deploys and rollbacks,
// until `scale --reset`, or until a manifest with another count is deployed.
#pragma once

#include "model/config/dependency_graph.h"
#include "model/place/placement.h"
#include "ops/core/snapshot.h"

namespace cctl::ops {

// The scale that stays in effect if this manifest is deployed.
std::optional<Scale> scaleFor(const Desired& desired, const Manifest& manifest);
std::optional<int> scaledCount(const Desired& desired, const Manifest& manifest);

// Why the service cannot run `count` instances without an edit of its manifest; empty if it can.
std::string whyNotScalable(const Inventory& inventory, const Manifest& manifest, int count);

// Whether it has instances, and all of them are stopped.
bool isWhollyStopped(const Desired& desired);

// The instances that `scale` removes so that `count` remain: those whose host has not answered,
// then broken or stopped ones, and then the highest. A waiting canary stays. kRefused if fewer
// would serve than `least`, or if a link of one of `clients` names one of them.
[[nodiscard]] Result<Placement> chooseSurplus(const Snapshot& snapshot, size_t count, size_t least,
                                              const ServiceMap& clients);

// `placed` without as many instances on `down` hosts as exceed `count`, the highest first.
Placement withoutSurplusOn(const std::set<HostName>& down, Placement placed, size_t count);
// kUnreachable if `after` drops an instance that is up, and keeps only those on `down` hosts.
[[nodiscard]] Result<void> checkAnyStaysUp(const ServiceName& service, const Desired& before,
                                           const Placement& after, const std::set<HostName>& down);

}  // namespace cctl::ops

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

struct SurplusRules {
  const Manifest& manifest;
  size_t count = 0;            // of the instances that remain
  const ServiceMap& clients;   // an instance that one of their links names stays
  std::set<int> must_leave{};  // their hosts are no longer in the `place`
  std::set<int> preferred{};   // go first among equals; otherwise the highest do
  SpreadValues spread{};
};
// The one choice of the instances that a lower count removes: those whose host has not answered,
// then stopped or broken ones, then drained ones, and last those that serve. Of equals, those of
// the fullest value of `spread` go first. A waiting canary comes after all others.
// An index that `vars_for` or a link names never goes; kRefused if it had to.
[[nodiscard]] Result<Placement> chooseSurplus(const Snapshot& snapshot, const SurplusRules& rules);

// A warning if some host is left with several instances while another loses its last; else empty.
std::string crowdingAfter(const Placement& before, const Placement& after);

}  // namespace cctl::ops

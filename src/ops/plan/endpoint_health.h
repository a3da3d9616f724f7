// The part of findDifferences() that decides the states and addresses of published endpoints.
#pragma once

#include "ops/plan/drift.h"

namespace cctl::ops {

// By the report of the endpoint's host.
Sight sightOf(const Endpoint& endpoint, const std::vector<protocol::InstanceStatus>& report);

// The published endpoints whose host has a new address, with that address. An instance that is
// bound to the earlier one is not among them.
std::vector<Endpoint> readdressedEndpoints(const Snapshot& snapshot);

// The instances of `outdated` are published again only if no other is ready.
std::vector<Drift> findHealthDifferences(const Snapshot& snapshot, const std::set<int>& outdated);

}  // namespace cctl::ops

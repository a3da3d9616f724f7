// The part of findDifferences() that decides the states and addresses of published endpoints.
#pragma once

#include "ops/plan/drift.h"

namespace cctl::ops {

// By the report of the endpoint's host.
Sight sightOf(const Endpoint& endpoint, const std::vector<protocol::InstanceStatus>& report);

// Its host's published address, unless its container still listens at an earlier one.
std::string desiredAddress(const Snapshot& snapshot, const Endpoint& endpoint);

// The instances of `outdated` are published again only if no other is ready.
std::vector<Drift> findHealthDifferences(const Snapshot& snapshot, const std::set<int>& outdated);

}  // namespace cctl::ops

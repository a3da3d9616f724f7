// The only definition of "wrong": how the hosts and the endpoints differ from the desired state.
#pragma once

#include <vector>

#include "model/config/manifest.h"
#include "ops/plan/endpoint_health.h"

namespace cctl::ops {

// `manifest` is the deployed one; null if it is unknown. While another operation holds the lock,
// only what that operation cannot have caused is a difference.
std::vector<Drift> findDifferences(const Snapshot& snapshot, const Manifest* manifest);

}  // namespace cctl::ops

// Sorts the generations of a service into roles. This is the only definition of an orphan.
#pragma once

#include <vector>

#include "model/core/endpoint.h"
#include "model/place/placement.h"
#include "model/plan/observed.h"

namespace cctl {

// The first rule that matches decides.
enum class Role {
  kStopped,      // no process, and the shim will not start one
  kFinishing,    // a job's generation that has been replaced, and ends with its run
  kMisplaced,    // orphan: not published, and the instance does not belong on this host
  kSuperseded,   // orphan: not published, and not the generation that a boot would start
  kShadowed,     // runs beside the generation of the same instance that clients are sent to
  kServing,      // published
  kUnpublished,  // ready, but not published
  kStarting,     // starting, unhealthy, or waiting for a restart
};

inline bool isOrphan(Role role) { return role == Role::kMisplaced || role == Role::kSuperseded; }

// One role for each generation, in the same order. With no `published` endpoints, the roles are
// those that hold once the current generations are published where they belong.
std::vector<Role> classify(const std::vector<ObservedInstance>& generations,
                           const Placement& placement, const std::vector<Endpoint>& published);

}  // namespace cctl

// Decides which instances fail over.
#pragma once

#include "model/place/placement.h"
#include "ops/core/snapshot.h"

namespace cctl::ops {

// The instances that are placed on `down` hosts, except those that an operator stopped.
Placement findLostInstances(const ServiceName& service, const Desired& desired,
                            const std::set<HostName>& down);

}  // namespace cctl::ops

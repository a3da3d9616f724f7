// What Patroni does for a service with `primary`.
#pragma once

#include "sim/ops/world.h"

namespace cctl::opsim {

// Gives each replica set a primary among its ready members that replicate, unless it has one.
// While a primary has REFUSE_STANDBYS in its `env`, no other member is or becomes ready.
void electPrimaries(World& world);
// Passes the role on to the next member.
void switchOver(World& world);
// Empty without one.
std::string hostOfPrimary(const World& world, const std::string& service);

// Adds the manifest, and gives all hosts the current features.
void putReplicaSet(World& world, const std::string& service, const std::string& place,
                   const std::string& more = "");

}  // namespace cctl::opsim

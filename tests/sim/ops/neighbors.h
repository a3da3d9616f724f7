// The requests in which one fake host connects to another. A FakeHost knows only itself.
#pragma once

#include "sim/ops/world.h"

namespace cctl::opsim {

// Nullopt for any other request. A host whose shim is frozen is alive for its neighbors.
std::optional<Answer> probeNeighbor(World& world, const FakeHost& from, const Json& request);

}  // namespace cctl::opsim

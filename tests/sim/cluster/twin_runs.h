// Two rules that compare commands, each on its own copy of the cluster, without faults or masters:
//
// - A dry run refuses exactly when the real run refuses before a change.
// - `deploy S V` and `apply S --set S=V` end in the same state, also when each is repeated after a
//   failed hook.
#pragma once

#include "sim/cluster/cluster.h"
#include "sim/cluster/command_line.h"
#include "sim/ops/process.h"

namespace cctl::opsim {

void compareTwinRuns(Cluster& cluster, const CommandLine& line, const Checkout& checkout);

World copyWithoutFaults(const World& world);

}  // namespace cctl::opsim

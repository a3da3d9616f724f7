// Plans `rebalance`: the moves that repair spreads and even out the hosts. Pure and deterministic.
//
// The table of rules.h judges each target. It must be open and have room, and the instance must not
// be more crowded there (rules 13 to 15). A move then needs one of the reasons below.
//
// Each move lowers the crowding, or else keeps it and lowers the higher of two loads. So planning
// ends, and a second plan for its result is empty.
//
// A host's *load* is its reserved share of memory for a service that reserves memory, of CPUs for
// one that limits only those, and otherwise its number of instances.
#pragma once

#include <optional>
#include <set>
#include <span>
#include <string_view>
#include <vector>

#include "model/place/rules.h"

namespace cctl {

// Why `rebalance` moves no instance of the service, as in "it is stateful". Empty if it may.
std::string_view whyImmovable(const Manifest& manifest);

struct MovableService {
  const Manifest* manifest = nullptr;
  std::set<int> staying{};  // the indexes of instances that must not move
  std::set<HostName> without_secrets{};
};

enum class MoveReason {
  kSpread,     // the instance is less crowded on its new host
  kMemory,     // its old host is overcommitted
  kShare,      // the reserved shares of the two hosts are over ten points apart
  kInstances,  // it has no limits, and its old host has at least two instances more
};
std::string_view moveReasonName(MoveReason reason);

struct RebalanceMove {
  Move move;
  MoveReason reason = MoveReason::kSpread;
  // The moves of one round may run in any order. A later round needs the room or the ports that an
  // earlier one frees.
  int round = 0;
};

// Instances on drained, down or silent hosts stay. A host of unknown size gets no instance with
// limits.
std::vector<RebalanceMove> planRebalance(const Inventory& inventory,
                                         std::span<const MovableService> services,
                                         Occupancy occupancy);

}  // namespace cctl

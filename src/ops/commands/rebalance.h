// `rebalance`: carries out the moves that model/place/rebalance.h plans, round by round.
//
// Before each round it observes the services that are to move. What must stay after all, such as a
// job with a run or a service whose move a guard refuses, is skipped, and the rest is planned
// again.
#pragma once

#include "model/place/rebalance.h"
#include "ops/commands/moves.h"

namespace cctl::ops {

struct RebalanceRequest : ChangeOptions {
  std::set<ServiceName> services{};  // empty: all
};

struct SkippedInstances {
  std::vector<InstanceId> instances;  // of one service
  std::string why;
};

struct RebalanceOutcome : MigrateOutcome {
  std::vector<RebalanceMove> planned;  // the moves of `services`, with their reasons
  std::vector<SkippedInstances> staying;
};

// An error means that nothing was changed. A dry run checks only the first round.
[[nodiscard]] Result<RebalanceOutcome> rebalance(Operation& operation,
                                                 const RebalanceRequest& request);

}  // namespace cctl::ops

// One service's part of `start`, `stop`, `restart`, `reload` or `signal`.
#pragma once

#include "ops/change/request.h"
#include "ops/engine/change.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

struct LifecycleOutcome : ChangeOutcome {
  Placement selected;
  std::vector<InstanceId> held;  // stopped by an operator: a restart leaves them so
  std::vector<InstanceId> done;
};

// After an interrupted operation, the action then applies to what clients were sent to.
[[nodiscard]] Result<void> recoverBeforeAction(Operation& operation, Change& change,
                                               const ServiceName& service);

// Both add to `outcome`. Failures of instances are not an error.
[[nodiscard]] Result<void> actOnService(Operation& operation, Change& change, const Intent& intent,
                                        const std::string& renewal_action,
                                        LifecycleOutcome& outcome);
[[nodiscard]] Result<void> predictActions(Operation& operation, const std::vector<Intent>& intents,
                                          LifecycleOutcome& outcome);

}  // namespace cctl::ops

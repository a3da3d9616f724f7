// Finds the running rollout that `rollback --interrupt` may end. The rollback then takes the locks
// of that very operation, so that no waiting deploy comes between the two.
#pragma once

#include <map>

#include "ops/change/resolve.h"

namespace cctl::ops {

struct RunningRollout {
  std::string id;
  std::map<ServiceName, ChangeRecord> holders{};  // by process

  // Whether it has committed its change to this process, and only hooks or cleanup remain.
  bool hasTakenEffect(const ServiceName& process, const Desired& desired) const;
};

// kRefused, with the right command, unless a deploy or an apply that moves no data is running, and
// there is a version to return to.
[[nodiscard]] Result<RunningRollout> findRunningRollout(Operation& operation,
                                                        const DeployRequest& rollback);

// Names `--interrupt` in the error of a rollback that has met the lock of such a rollout.
Error withAdviceToInterrupt(Operation& operation, const DeployRequest& rollback, Error error);

void warnOfRunningHook(const Operation& operation, const RunningRollout& running);

}  // namespace cctl::ops

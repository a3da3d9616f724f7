// The path of every change to a service. This folder has what acts: the transaction, the executor
// (executor.h) and the reconciler (reconcile.h).
//
//   lock        change.h           leases in name order; record and fence a killed predecessor
//   reconcile   reconcile.h        record changes made without a quorum; publish what is ready
//   plan        plan/intent.h      from a snapshot that is taken under the lock
//   record      execute_intent.h   stage variables and secrets; record the target of every service
//   execute     executor.h         the waves of steps
//   undo        execute_intent.h   beyond the failure budget: save evidence, and execute planUndo()
//   commit      execute_intent.h   keep the secrets, and record the outcome in `desired/S`
//   history     change.h           write the outcome, and unlock
//
// A command may be killed between any two of these. The next lock holder, or the leader, then finds
// the recorded target, and resumes or closes the rollout.
//
// Commands then bring the whole fleet up to date (sync.h). A transaction never does that.
// scheduler.h runs several transactions side by side.
#pragma once

#include <functional>

#include "ops/engine/change.h"

namespace cctl::ops {

using Work = std::function<Result<ChangeEnd>(Change&)>;

// What a transaction leaves for the end of its command.
struct Changed {
  std::set<ServiceName> services{};
  std::set<ServiceName> taken_over{};  // from an interrupted operation
  std::set<ServiceName> busy{};        // the command is still changing them, so a sync skips them
};

// So that the work does not undo what an operator did without a quorum. The work itself decides
// what starts and what is removed. Returns whether it tried any repair.
[[nodiscard]] Result<bool> recordAndPublish(Operation& operation, Lease& lease,
                                            const std::vector<HostName>& hosts,
                                            Operation* observer = nullptr);

// Returns the work's error, which the history records as ChangeEnd::of says.
[[nodiscard]] Result<Changed> runTransaction(Operation& operation, const ChangeRequest& request,
                                             const Work& work);

}  // namespace cctl::ops

// The path of every change to a service:
//
//   lock, and record and fence an interrupted predecessor (change.h)
//   -> reconcile -> WORK: plan, execute, undo, commit (intents.h) -> write the history -> unlock
//
// Commands then bring the whole fleet up to date (sync.h). A transaction never does that.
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

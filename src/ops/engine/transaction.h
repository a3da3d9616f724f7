// The path of every change to a service:
//
//   lock, and record and fence an interrupted predecessor (change.h)
//   -> reconcile -> WORK: plan, execute, undo, commit -> write the history -> unlock
//
// Commands then bring the whole fleet up to date (sync.h). A transaction never does that.
#pragma once

#include <functional>

#include "ops/engine/change.h"

namespace cctl::ops {

using Work = std::function<Result<ChangeEnd>(Change&)>;

// Returns the work's error, which the history records as ChangeEnd::of says.
[[nodiscard]] Result<void> runTransaction(Operation& operation, const ChangeRequest& request,
                                          const Work& work);

}  // namespace cctl::ops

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

// What a transaction leaves for the end of its command.
struct Changed {
  std::set<ServiceName> services{};
  std::set<ServiceName> taken_over{};  // from an interrupted operation
  WallTime began{};
};

// Returns the work's error, which the history records as ChangeEnd::of says.
[[nodiscard]] Result<Changed> runTransaction(Operation& operation, const ChangeRequest& request,
                                             const Work& work);

}  // namespace cctl::ops

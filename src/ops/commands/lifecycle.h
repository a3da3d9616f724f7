// `start`, `stop`, `restart`, `reload` and `signal`, and `drain` and `undrain` of an instance.
#pragma once

#include "ops/commands/service_action.h"
#include "ops/plan/selection.h"

namespace cctl::ops {

struct LifecycleRequest : ChangeOptions {
  Action action = Action::kRestart;
  std::vector<Target> targets{};   // with `host`: may be empty for all that is placed there
  std::optional<HostName> host{};  // only instances on this host
  int signal = 0;                  // for kSignal
  bool until_undrain = false;      // a stop that is not an operator's
  std::string renewal_action = "start";  // in the history, if a start needs new generations

  Selector selector() const { return {targets, host, action == Action::kRestart}; }
};

// A restart and a reload are rolling, as each service's `upgrade` says, and end at a failure;
// all else is done at once. After a failure no other service is begun, except that a start goes on
// with those that need nothing of what failed.
[[nodiscard]] Result<LifecycleOutcome> lifecycle(Operation& operation,
                                                 const LifecycleRequest& request);

// The same when the registry cannot decide: nothing is locked and no endpoint changes. Each host
// journals its request, and the reconciler records it later. Unreachable hosts are skipped.
[[nodiscard]] Result<LifecycleOutcome> lifecycleWithoutQuorum(Operation& operation,
                                                              const LifecycleRequest& request);

// Adds a failure for each of `placed`, and returns true, if a dependency of the service is among
// the failures and none of its instances serves.
[[nodiscard]] Result<bool> keepDown(Operation& operation, const Placement& placed,
                                    ChangeOutcome& outcome);

}  // namespace cctl::ops

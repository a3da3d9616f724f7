// One service's part of `start`, `stop`, `restart`, `reload` or `signal`.
#pragma once

#include <optional>
#include <set>
#include "ops/engine/change.h"
#include "ops/engine/dependants.h"
#include "ops/plan/progress.h"
#include "ops/plan/selection.h"
#include "ops/state/lock.h"

namespace cctl::ops {

enum class Action { kStart, kStop, kRestart, kReload, kSignal };

struct LifecycleRequest {
  Action action = Action::kRestart;
  std::vector<Target> targets;   // with `host`: may be empty for all that is placed there
  std::optional<HostName> host;  // only instances on this host
  int signal = 0;                // for kSignal
  bool until_undrain = false;    // a stop that is not a person's
  Millis lock_wait{0};
  bool skip_unreachable = false;
  bool dry_run = false;

  Selector selector() const { return {targets, host, action == Action::kRestart}; }
};

struct LifecycleOutcome {
  std::vector<Placed> selected;  // what the order was for
  std::vector<InstanceId> held;  // stopped by a person: a restart leaves them so
  std::vector<InstanceId> done;
  std::vector<InstanceFailure> failures;
  std::vector<HostName> skipped;
  Propagation propagation;
  std::vector<DependantChange> dependants;  // of a dry run: those that would follow
  std::optional<Error> error;               // why it ended early: kLocked, kCancelled, …
  Millis took{0};
};

// Needs the service's lock. After an interrupted operation, the action then applies to what
// clients were sent to.
[[nodiscard]] Result<void> recoverBeforeAction(Operation& operation, Lease& lease);

// Needs the service's lock. `selected` may include instances on the hosts that `outcome` has as
// skipped. Both add to `outcome`.
[[nodiscard]] Result<void> actOnService(Operation& operation, const LifecycleRequest& request,
                                        const Manifest& manifest, const Placement& selected,
                                        Lease& lease, LifecycleOutcome& outcome);
// For dry runs. `stopped_first`: instances that the same command stops before.
[[nodiscard]] Result<void> predictAction(Operation& operation, const LifecycleRequest& request,
                                         const ServiceName& service,
                                         const std::vector<Placed>& selected,
                                         const std::set<InstanceId>& stopped_first,
                                         LifecycleOutcome& outcome);

}  // namespace cctl::ops

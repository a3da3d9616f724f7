// The reconciler: compares a service with its desired state, and repairs what differs. The leader,
// `sync`, and the start and the end of every command call it. Only their policies differ.
#pragma once

#include "ops/engine/change.h"
#include "ops/engine/observe_details.h"
#include "ops/engine/replacements.h"
#include "ops/plan/dependent_plan.h"
#include "ops/plan/repair_plan.h"

namespace cctl::ops {

struct RepairPolicy {
  RepairScope scope;
  std::string action = "sync";  // in the history
  Millis lock_wait{0};
  bool dry_run = false;
  bool takes_lock = true;  // false: only what a compare-and-set can repair
  // The hosts to observe under the lock. All are observed after an interrupted operation.
  std::optional<std::vector<HostName>> hosts{};
  // The leader adds what only it knows, such as lost hosts, to each observation.
  std::function<void(Snapshot&)> complete{};
  FailoverSetting failover{};
  // With renderings or routes, the hosts of the placed instances are observed.
  DetailScope details{};
  Millis holder_wait{0};  // for the lock, counted from the start of the operation that has it
  bool signals_unlocked = false;  // if the lock cannot be had
  std::function<Result<void>(Operation&, Lease&)> on_locked{};
  // Of a CommandSnapshot. It serves the first observation, but none after a repair or a wait for
  // the lock.
  Operation* observer = nullptr;
};

// Everything except what only a leader may do.
RepairPolicy syncPolicy();
// Only what an interrupted operation has left.
RepairPolicy recoveryPolicy(const std::string& action, Millis lock_wait = Millis(0));

// Only what these hosts lack for a failover.
RepairPolicy stagingPolicy(std::vector<HostName> candidates);

struct Reconciled {
  std::vector<Drift> repaired;  // of a dry run: those that would be
  std::vector<Drift> remaining;
  std::vector<InstanceFailure> failures;
  FailoverOutcome failover;
  Details details;                         // of the last observation
  std::optional<FollowProgress> followed;  // if there were stale renderings to repair
  std::optional<Error> locked_by;          // another operation, so that some repairs had to wait
  bool has_acted = false;                  // so that earlier observations are outdated
};

// Takes the service's lock, and observes again, if `snapshot` shows a repair that needs it. A
// repair that fails is a warning; an error means that the registry failed.
[[nodiscard]] Result<Reconciled> reconcile(Operation& operation, const Snapshot& snapshot,
                                           const RepairPolicy& policy);

// The same for a new snapshot. That of the empty name has the settings of hosts.
[[nodiscard]] Result<Reconciled> observeAndReconcile(Operation& operation,
                                                     const ServiceName& service,
                                                     const RepairPolicy& policy);
// The same under a lock that the caller holds.
[[nodiscard]] Result<Reconciled> reconcileLocked(Operation& operation, Lease& lease,
                                                 const RepairPolicy& policy);
// Takes the lock, unless this command has it. kLocked if another operation holds it.
[[nodiscard]] Result<Reconciled> lockAndReconcile(Operation& operation, const ServiceName& service,
                                                  const RepairPolicy& policy);

// The lines that report these repairs, except those that were already shown as warnings.
std::vector<std::string> repairLines(const std::vector<Drift>& repaired);

}  // namespace cctl::ops

// The reconciler: compares a service with its desired state, and repairs what differs.
//
// The rule is "converge or report". Once a leader and a quorum have been stable for a minute,
// either the cluster matches the desired state, or a current problem names the difference and the
// command that resolves it. Without a master, that holds after `sync`.
//
// It takes the service's ordinary lock, except for health, and never breaks a live one. Then it
// observes again and again, and each time repairs the first stage that has work:
//   record    stops, starts and moves that the registry lacks; ready instances
//   stop      orphans and stopped instances, after a withdrawal and a drain
//   move      lost instances (replacements.h)
//   start     waiting, missing and outdated instances (instance_repair.h)
//   close     an interrupted rollout that has left nothing behind
//   publish   the health of endpoints
//   stage     releases, specs and secrets on failover candidates
//   follow    dependent services that have old endpoints (rendering_repair.h)
//
// Only the callers' policies differ:
//   the leader                   all but a changed address; only it declares instances lost
//   `sync`                       all but moves
//   the start of a transaction   records and publishes
//   the end of a command         health and endpoints, and what interrupted operations have left
//
// The registry may be the outdated side, after a forced recovery or a restored backup. So a repair
// that removes or replaces something needs a record that it is due, or a replacement that serves.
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

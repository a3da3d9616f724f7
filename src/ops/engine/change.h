// The locks and the history of a change. engine/transaction.h shows the whole order.
//
// The record survives a SIGKILL at any moment: it stands in the lock's value from the first write
// on, and whoever takes that lock next writes it into the history as interrupted: it stands in the
// new value until that is done. Taking over also
// fences: the shims of the service are told the new token, and the revisions of `desired/S` and
// `endpoints/S` are raised, before WORK begins; so nothing that the old owner sends when it wakes
// is accepted where the successor could reach. `operation.registers` refuses writes about a service
// whose lock was lost meanwhile.
#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "ops/core/command_snapshot.h"
#include "ops/core/operation.h"
#include "ops/state/history.h"
#include "ops/state/lock.h"

namespace cctl::ops {

struct VersionChange {
  std::string from;
  std::string to;
  std::vector<std::string> signed_by;
};

struct ChangeRequest {
  std::string action;  // "deploy": one word for the history
  std::set<ServiceName> services;
  Millis lock_wait{0};
  std::string to;      // version wanted, where it is known before the lock
  bool force = false;  // takes locks from whoever holds them: `lock break`
  // Connected: where people may have stopped and started its instances without a quorum, which is
  // taken over before the work begins.
  std::vector<HostName> hosts = {};
  bool queues = true;  // see LockRequest
  // Of each service that is rolled out, as seen before the lock.
  std::map<ServiceName, VersionChange> rollouts = {};
  std::vector<HostName> other_hosts = {};           // that its plans observe too
  std::string takes_over = {};                      // see LockRequest
  bool is_of_apply = false;                         // see ChangeRecord
  std::function<Result<bool>()> may_displace = {};  // see LockRequest
};

// For dry runs, which lock nothing: kLocked as Change::begin would say it now. A holder that could
// be waited for is a warning.
[[nodiscard]] Result<void> checkUnlocked(Operation& operation,
                                         const std::set<ServiceName>& services, Millis lock_wait);

// Under way: the locks of its services. Several threads may use their own leases, once the
// snapshot is dropped; nothing else is thread-safe.
class Change {
 public:
  // Blocks as Lease::acquire does. kLocked: nothing is locked and nothing was changed.
  [[nodiscard]] static Result<std::unique_ptr<Change>> begin(Operation& operation,
                                                             const ChangeRequest& request);
  // Unlocks. What finish() was not called for is recorded as failed.
  ~Change();
  Change(const Change&) = delete;
  Change& operator=(const Change&) = delete;

  Lease& lease(const ServiceName& service) const { return *leases_.at(service); }
  // What somebody began and did not end, so that this one found its lock left behind.
  const std::optional<LockState>& leftBehind(const ServiceName& service) const {
    return lease(service).leftBehind();
  }

  void note(const ServiceName& service, const VersionChange& versions);

  // From now on, a shim that answers no ping is given up before a request's deadline has passed.
  void giveUpOnHungHosts() { is_impatient_ = operation_.runtime().rules().gives_up_on_hung_hosts; }

  // For decisions: the operation of the snapshot that was taken under the locks, or once that is
  // dropped, the live one. Drop it before the first change.
  Operation& observer() const { return observerFor(operation_); }
  Operation& observerFor(Operation& live) const {
    return is_snapshot_current_ ? snapshot_->operation() : live;
  }
  void keepSnapshot(std::unique_ptr<CommandSnapshot> snapshot);
  void dropSnapshot() { is_snapshot_current_ = false; }
  // Writes the history of one service now, with an end of its own; the others go on.
  void finish(const ServiceName& service, const ChangeEnd& end);
  // The same for all that were not finished yet.
  void finish(const ChangeEnd& end);
  // It was only looked at: the history gets nothing of this.
  void leaveUnrecorded(const ServiceName& service) { open_.erase(service); }

 private:
  explicit Change(Operation& operation)
      : operation_(operation), earlier_stops_(operation.unclean_stops->all().size()) {}
  [[nodiscard]] Result<void> lock(const ChangeRequest& request, const ServiceName& service,
                                  const std::string& id);
  [[nodiscard]] Result<void> awaitNotice(const ChangeRequest& request);
  [[nodiscard]] Result<void> takeOver(const ServiceName& service, Lease& lease);

  Operation& operation_;
  size_t earlier_stops_;  // unclean ones, of the operation's earlier changes
  std::map<ServiceName, std::unique_ptr<Lease>> leases_;
  std::set<ServiceName> open_;  // not in the history yet
  std::atomic<bool> is_impatient_ = false;
  std::unique_ptr<Ticker> verdicts_;
  std::unique_ptr<Ticker> pings_;
  std::unique_ptr<CommandSnapshot> snapshot_;
  std::atomic<bool> is_snapshot_current_ = false;
};

// A failure to write the entry is a warning.
void addToHistory(Operation& operation, const ServiceName& service, ChangeRecord change,
                  const ChangeEnd& end, uint64_t likely_number = 0);

}  // namespace cctl::ops

// One operation per service at a time: a lease in the registers (registry.md, "lock/S").
//
// A lease is not mutual exclusion: its holder may be paused for longer than it lasts. Three things
// keep a paused holder from acting when it wakes: every order to a shim carries the lease's token,
// and shims refuse tokens lower than one they have seen; FencedRegisters refuses its writes; and
// whoever takes its lock over tells the shims the new token before doing anything else
// (ops/change.h).
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/cancel.h"
#include "ops/fleet/event.h"
#include "ops/fleet/runtime.h"
#include "ops/state/change_record.h"
#include "registry/register.h"

namespace cctl::ops {

constexpr Millis kLeaseDuration{15'000};
constexpr Millis kHeartbeatEvery{4'000};
// Whoever takes the lock from a live holder waits this long before it acts.
constexpr Millis kNoticeTime = kHeartbeatEvery + Millis(1000);
constexpr Millis kWaitForLeader{30'000};

// Pure: the register's value and back; kCorrupt for anything else.
struct LockValue {
  ChangeRecord holder;
  // Whose lock the holder took over, until that is in the history; the holder does nothing before.
  std::optional<ChangeRecord> unrecorded = {};
};
JsonText encodeLock(const LockValue& value);
[[nodiscard]] Result<LockValue> decodeLock(const JsonText& value);

// Of the revision at which a lock was taken; rises with it, also over a forced recovery of the
// quorum (registry::raisedTo).
uint64_t fencingToken(uint64_t revision);

// A lock as it stands, whoever holds it.
struct LockState {
  std::string service;
  ChangeRecord holder;
  uint64_t revision = 0;
  Millis age{0};  // since its last heartbeat, as the registers measure it
  std::optional<ChangeRecord> unrecorded = {};
  bool expired() const { return age > kLeaseDuration; }
};
[[nodiscard]] Result<std::optional<LockState>> readLock(registry::Registers& registers,
                                                        const std::string& service);
[[nodiscard]] Result<std::vector<LockState>> readAllLocks(registry::Registers& registers);

// alice@ws1 ("clusterctl deploy …", since …, last heard of 3 s ago)
std::string describeLock(const LockState& lock);

// kLocked; `waited` for it.
Error heldBySomebody(const LockState& lock, Millis waited = Millis(0));

// A process of this machine and boot that is no more cannot act any more either: no need to wait
// for its lease to run out.
bool holderIsGone(const Identity& holder, const Identity& us);
// Left behind: free for whoever comes next.
bool isLeftBehind(const LockState& lock, const Identity& us);
// How long to wait for this holder: `wait`, but longer for a master's failover or recovery.
Millis patienceFor(const LockState& lock, const Identity& us, Millis wait);

// Whether the holder is the leader's repair, or a recovery that only watches. A recovery has no
// data to move, so it never meets a handover.
bool yieldsToRecovery(const ChangeRecord& holder);

// How a lock is taken.
struct LockRequest {
  std::string service;
  ChangeRecord holder;
  Millis wait{0};
  bool force = false;  // takes it from whoever holds it: `lock break`
  Runtime* runtime = &systemRuntime();
  std::function<Millis()> clock = [from = runtime] { return from->sinceBoot(); };
  bool queues = true;  // false: a repair or a failover, which takes the lock as soon as it is free
  std::string takes_over{};  // as `force`, but only from the operation with this ID
  // Called at most once, if the holder yields to a recovery. If it returns true, the lock is taken.
  std::function<Result<bool>()> may_displace{};
};

// Renews itself on a thread of its own until it is destroyed, which releases it. One that is not
// held then, or whose predecessor is not recorded, is left to whoever comes next.
class Lease {
 public:
  // Waits up to `wait` for another holder; kLocked says who holds it then. A holder that has not
  // renewed for kLeaseDuration, or whose process has ended on this very machine, is replaced, which
  // `events` is told.
  [[nodiscard]] static Result<std::unique_ptr<Lease>> acquire(registry::Registers& registers,
                                                              const LockRequest& request,
                                                              EventSink& events,
                                                              const CancelToken* cancel);
  ~Lease();
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;

  const std::string& service() const { return service_; }
  uint64_t token() const { return token_; }
  // False once somebody else has taken it, or it could not be renewed for its whole duration.
  bool held() const;
  // The same after another try, when it could not be renewed in time: nobody may have taken it.
  bool regain();
  // The same, but it asks the registry in any case. For a host's word that the lock was taken.
  bool confirm();
  // held(), but confirm() if the last heartbeat is older than kNoticeTime, as after a suspension.
  bool mayWrite();
  // Why it is not held, with whoever holds it now: one read of the registers.
  Error lost() const;
  // For a lost lock: who has taken it for a rollback.
  std::optional<std::string> rolledBackBy() const;
  // The operation that this one took the lock from because it was not heard of any more. It stands
  // in the lock's value until recordedLeftBehind(), for whoever must finish that.
  const std::optional<LockState>& leftBehind() const { return left_behind_; }
  [[nodiscard]] Result<void> recordedLeftBehind();

  ChangeRecord holder() const;
  // Puts more into the lock's value, for whoever must finish the record; at once, as far as
  // possible.
  void note(const ChangeRecord& holder);

 private:
  struct Taken {
    uint64_t revision = 0;
    uint64_t token = 0;
    Millis at{0};  // before it was written
    std::optional<LockState> left_behind;
  };
  Lease(registry::Registers& registers, const LockRequest& request, Taken taken);
  bool heartbeat();
  bool renew();

  registry::Registers& registers_;
  const std::string service_;
  const uint64_t token_;
  const std::optional<LockState> left_behind_;
  const std::function<Millis()> clock_;

  mutable std::mutex mutex_;  // guards what follows
  std::mutex writing_;        // one heartbeat at a time; taken before mutex_
  LockValue value_;
  bool lost_ = false;
  uint64_t revision_;
  Millis renewed_;
  std::unique_ptr<Ticker> renewer_;
};

}  // namespace cctl::ops

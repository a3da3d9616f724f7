#include "ops/state/lock.h"

#include <signal.h>

#include <cerrno>

#include "base/file.h"
#include "base/text.h"
#include "ops/state/change_fields.h"
#include "ops/state/history.h"
#include "ops/state/lock_queue.h"
#include "registry/membership.h"

namespace cctl::ops {
namespace {

constexpr Millis kPollEvery{300};
// Most repairs end within this time, which is less than it takes to displace one.
constexpr Millis kUsualRepair{3'000};
constexpr std::string_view kLockPrefix = "lock/";

std::string lockKey(const std::string& service) { return std::string(kLockPrefix) + service; }

Result<std::optional<LockState>> stateOf(const std::string& service,
                                         const protocol::RegisterValue& value) {
  if (value.value.isNull()) return std::nullopt;
  CCTL_TRY(LockValue lock, decodeLock(value.value));
  return LockState{service, std::move(lock.holder), value.revision, value.age,
                   std::move(lock.unrecorded)};
}

bool isForced(const std::optional<LockState>& lock, const LockRequest& request) {
  return request.force ||
         (lock && !request.takes_over.empty() && lock->holder.id == request.takes_over);
}

bool isFree(const std::optional<LockState>& lock, const LockRequest& request) {
  return !lock || isForced(lock, request) || isLeftBehind(*lock, request.holder.identity);
}

// Whom a command waits for.
std::string obstacleText(const std::optional<LockState>& holder,
                         const std::vector<ChangeRecord>& ahead) {
  if (!holder)
    return fmt::format("{} (\"{}\"), which came first", ahead.front().identity.text(),
                       ahead.front().command);
  return describeLock(*holder) +
         (ahead.empty() ? "" : ", and " + counted(ahead.size(), "earlier command"));
}

// Whose work must be recorded and finished. One that ended before it had recorded whom it took the
// lock from had done nothing itself.
std::optional<LockState> leftBy(std::optional<LockState> lock) {
  if (lock && lock->unrecorded) lock->holder = *std::exchange(lock->unrecorded, std::nullopt);
  return lock;
}

// The revision at which the lock is ours, or nothing when somebody was faster. A write without an
// answer is read back: a lock that nobody knows he holds would stand in everybody's way.
Result<std::optional<uint64_t>> tryTake(registry::Registers& registers, const std::string& service,
                                        const JsonText& value, uint64_t expected) {
  const auto reply = registers.write(lockKey(service), expected, value);
  if (reply)
    return reply->swapped ? std::optional<uint64_t>(reply->current.revision) : std::nullopt;
  if (reply.error().code != Code::kUnknownOutcome) return fail(reply.error());
  auto now = registers.read(lockKey(service));
  if (!now) return fail(reply.error());
  return now->value == value ? std::optional<uint64_t>(now->revision) : std::nullopt;
}

// The next holder of its lock has recorded the operation as interrupted.
std::optional<HistoryEntry> findTakeOver(registry::Registers& registers, const std::string& service,
                                         const std::string& id) {
  constexpr uint64_t kEntriesRead = 10;
  const History history =
      readHistory(registers, ServiceName(service), kEntriesRead).value_or(History());
  for (const HistoryEntry& entry : history.entries)
    if (entry.change.id == id && !entry.recorded_by.empty()) return entry;
  return std::nullopt;
}

}  // namespace

// One that was killed is still there until its parent has asked how it ended (proc_pid_stat(5)):
// in a CI container that may be never.
static bool hasEnded(int pid) {
  if (::kill(pid, 0) != 0 && errno == ESRCH) return true;
  const auto stat = readFile(fmt::format("/proc/{}/stat", pid), 4096);
  const size_t name_end = stat ? stat->rfind(") ") : std::string::npos;
  return name_end != std::string::npos && stat->compare(name_end + 2, 1, "Z") == 0;
}

bool holderIsGone(const Identity& holder, const Identity& us) {
  if (holder.machine != us.machine || holder.boot_id != us.boot_id) return false;
  return hasEnded(holder.pid);
}

bool isLeftBehind(const LockState& lock, const Identity& us) {
  const Identity& holder = lock.holder.identity;
  const bool is_deposed = holder.term != 0 && holder.term < us.term;
  return lock.expired() || is_deposed || holderIsGone(holder, us);
}

Millis patienceFor(const LockState& lock, const Identity& us, Millis wait) {
  const bool yields = lock.holder.identity.term != 0 && us.term == 0;
  return yields ? std::max(wait, kWaitForLeader) : wait;
}

bool yieldsToRecovery(const ChangeRecord& holder) {
  return holder.is_watching || holder.identity.term != 0;
}

Error heldBySomebody(const LockState& lock, Millis waited) {
  const bool has_waited = waited > Millis(0);
  return {Code::kLocked,
          fmt::format("{}: another operation is {}in progress{}: {}; {}see 'clusterctl lock show'",
                      lock.service, has_waited ? "still " : "",
                      has_waited ? " after " + humanDuration(waited) : "", describeLock(lock),
                      has_waited ? "" : "wait for it with --lock-wait, ")};
}

uint64_t fencingToken(uint64_t revision) { return registry::raisedTo(1, revision); }

CCTL_DESCRIBE(LockValue) {
  describe(v, m.holder);
  // These fields belong to the lock, and stay out of the history's entries.
  v.maybe("term", m.holder.identity.term), v.maybe("apply", m.holder.is_of_apply);
  v.maybe("watching", m.holder.is_watching), v.maybe("unrecorded", m.unrecorded);
}

JsonText encodeLock(const LockValue& value) { return writeRecord(value); }

Result<LockValue> decodeLock(const JsonText& value) {
  if (value.isNull()) return fail(Code::kCorrupt, "the lock has no value");
  Result<LockValue> lock = readRecord<LockValue>(value, "lock");
  // Also for a newer format, so that `lock break` can remove it.
  if (!lock) lock.error().code = Code::kCorrupt;
  return lock;
}

std::string describeLock(const LockState& lock) {
  // 0: this very look had to finish a half-done write, and how old that was nobody knows.
  const std::string heard =
      lock.age == Millis(0) ? "" : fmt::format(", last seen {} ago", humanDuration(lock.age));
  return fmt::format("{} (\"{}\", since {}{})", lock.holder.identity.text(), lock.holder.command,
                     formatTime(lock.holder.began), heard);
}

Result<std::optional<LockState>> readLock(registry::Registers& registers,
                                          const std::string& service) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(lockKey(service)));
  return stateOf(service, value);
}

Result<std::vector<LockState>> readAllLocks(registry::Registers& registers) {
  CCTL_TRY(const auto values, registers.readAll({.prefixes = {std::string(kLockPrefix)}}));
  std::vector<LockState> locks;
  for (const auto& [key, value] : values) {
    CCTL_TRY(auto lock, stateOf(key.substr(kLockPrefix.size()), value));
    if (lock) locks.push_back(std::move(*lock));
  }
  return locks;
}

Result<std::unique_ptr<Lease>> Lease::acquire(registry::Registers& registers,
                                              const LockRequest& request, EventSink& events,
                                              const CancelToken* cancel) {
  const Timer waiting(*request.runtime);
  const auto is_dead = [&](const Identity& waiter, Millis silence) {
    return silence > kLeaseDuration || holderIsGone(waiter, request.holder.identity);
  };
  LockQueue queue(registers, request.service, request.holder, *request.runtime,
                  {kHeartbeatEvery, is_dead});
  Millis patience = request.wait;
  std::optional<bool> is_recovery;
  registry::ReadSet wanted{.keys = {lockKey(request.service), lockQueueKey(request.service)},
                           .to_write = {lockKey(request.service)}};
  for (bool told = false;; wanted.to_write.clear()) {
    CCTL_TRY(const registry::RegisterValues values, registers.readAll(wanted));
    const protocol::RegisterValue& current = values.at(lockKey(request.service));
    CCTL_TRY(const auto ahead, request.queues && !request.force && request.takes_over.empty()
                                   ? queue.findAhead(values.at(lockQueueKey(request.service)))
                                   : std::vector<ChangeRecord>());
    auto state = stateOf(request.service, current);
    if (!state && request.force) state = std::optional<LockState>();  // not even readable: broken
    if (!state) return fail(state.error());
    std::optional<LockState> lock = std::move(*state);
    const bool is_free = isFree(lock, request);
    const bool yields = !is_free && request.may_displace && yieldsToRecovery(lock->holder) &&
                        (lock->holder.is_watching || waiting.elapsed() >= kUsualRepair);
    if (yields && !is_recovery) {
      CCTL_TRY(is_recovery, request.may_displace());
      continue;
    }
    const bool displaces = yields && *is_recovery;
    if ((is_free && ahead.empty()) || displaces) {
      const Millis now = request.clock();
      std::optional<LockState> left = leftBy(lock);
      LockValue value{request.holder};
      if (left) value.unrecorded = left->holder;
      CCTL_TRY(const auto revision,
               tryTake(registers, request.service, encodeLock(value), current.revision));
      if (!revision) continue;
      // The registers may have been written since by whoever repaired them: not by one that ended.
      if (lock && holderIsGone(lock->holder.identity, request.holder.identity))
        lock->age = Millis(0);
      if (lock)
        events.warning(
            request.service,
            fmt::format("took over the lock {} {}",
                        displaces || isForced(lock, request) ? "of" : "that was left behind by",
                        describeLock(*lock)));
      return std::unique_ptr<Lease>(new Lease(
          registers, request, {*revision, fencingToken(*revision), now, std::move(left)}));
    }
    if (is_free) lock.reset();
    if (lock) patience = patienceFor(*lock, request.holder.identity, request.wait);
    if (waiting.elapsed() >= patience)
      return lock ? fail(heldBySomebody(*lock, patience))
                  : fail(Code::kLocked,
                         "{}: its lock goes to {}; wait for your turn with --lock-wait",
                         request.service, obstacleText(lock, ahead));
    if (request.queues) CCTL_CHECK(queue.keepPlace());
    if (!told)
      events.step(request.service, "waiting for the lock, behind " + obstacleText(lock, ahead));
    told = true;
    if (!request.runtime->sleep(kPollEvery, cancel))
      return fail(Code::kCancelled, "interrupted while waiting for the lock");
  }
}

Lease::Lease(registry::Registers& registers, const LockRequest& request, Taken taken)
    : registers_(registers),
      service_(request.service),
      token_(taken.token),
      left_behind_(std::move(taken.left_behind)),
      clock_(request.clock),
      value_{request.holder, left_behind_ ? std::optional(left_behind_->holder) : std::nullopt},
      revision_(taken.revision),
      renewed_(taken.at),
      renewer_(request.runtime->every(kHeartbeatEvery, [this] { return heartbeat(); })) {}

Lease::~Lease() {
  renewer_.reset();
  // One whose predecessor nobody has looked after is that one's again, where that is known to be
  // gone: the next command takes it over at once. Should this fail, the lease runs out by itself.
  const auto& before = value_.unrecorded;
  if (held() && (!before || holderIsGone(before->identity, value_.holder.identity)))
    (void)registers_.write(lockKey(service_), revision_,
                           before ? encodeLock({*before}) : JsonText{});
}

bool Lease::held() const {
  const std::lock_guard lock(mutex_);
  return !lost_ && clock_() - renewed_ < kLeaseDuration;
}

bool Lease::regain() { return held() || renew(); }

bool Lease::confirm() { return renew() || held(); }

bool Lease::mayWrite() {
  std::unique_lock lock(mutex_);
  const bool is_recent = clock_() - renewed_ < kNoticeTime;
  lock.unlock();
  return held() && (is_recent || confirm());
}

Error Lease::lost() const {
  const auto lock = readLock(registers_, service_);
  std::string now;
  if (!lock) now = "who holds it now is not known: " + lock.error().message;
  if (lock && !*lock) {
    now = "nobody holds it now";
    if (const auto entry = findTakeOver(registers_, service_, holder().id))
      now += fmt::format("; {} took over: {}", entry->recorded_by, entry->end.detail);
  }
  if (lock && *lock) {
    const bool ours = (*lock)->holder.id == holder().id;
    now = ours ? "it could not be renewed in time" : "it is held now by " + describeLock(**lock);
  }
  return {Code::kLocked, fmt::format("the lock on {} was lost: {}", service_, now),
          Cause::kLockLost};
}

// A rollback records the take-over before it releases the lock, so the lock is read first.
std::optional<std::string> Lease::rolledBackBy() const {
  const auto lock = readLock(registers_, service_).value_or(std::nullopt);
  if (lock && lock->holder.goesBack() && lock->holder.id != holder().id)
    return lock->holder.identity.text();
  const auto entry = findTakeOver(registers_, service_, holder().id);
  if (entry && entry->is_ended_by_rollback) return entry->recorded_by;
  return std::nullopt;
}

ChangeRecord Lease::holder() const {
  const std::lock_guard lock(mutex_);
  return value_.holder;
}

Result<void> Lease::recordedLeftBehind() {
  {
    const std::lock_guard lock(mutex_);
    value_.unrecorded.reset();
  }
  return renew() ? Result<void>() : fail(lost());
}

void Lease::note(const ChangeRecord& holder) {
  {
    const std::lock_guard lock(mutex_);
    if (value_.holder == holder) return;
    value_.holder = holder;
  }
  (void)renew();
}

// False once the lease is lost for good.
bool Lease::heartbeat() {
  (void)renew();
  const std::lock_guard lock(mutex_);
  return !lost_;
}

// Ours is what carries our id: an earlier beat may have been written without an answer, and this
// one goes on top of it. False: not written; tried again at the next beat, and held() counts the
// time.
bool Lease::renew() {
  const std::lock_guard writing(writing_);
  std::unique_lock lock(mutex_);
  while (!lost_) {
    const Millis before = clock_();
    const LockValue value = value_;
    const uint64_t revision = revision_;
    lock.unlock();
    const auto reply = registers_.write(lockKey(service_), revision, encodeLock(value));
    lock.lock();
    if (!reply) return false;
    const auto now = decodeLock(reply->current.value);
    const std::string& id = value.holder.id;
    lost_ = !reply->swapped && (!now || id.empty() || now->holder.id != id);
    if (lost_) return false;
    revision_ = reply->current.revision;
    if (!reply->swapped) continue;
    renewed_ = before;
    return true;
  }
  return false;
}

}  // namespace cctl::ops

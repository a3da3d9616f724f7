#include "ops/state/lock_queue.h"

#include <algorithm>

#include "ops/state/change_fields.h"

namespace cctl::ops {

CCTL_DESCRIBE(LockQueue::Waiter) {
  describe(v, m.command);
  v("beat", m.beat), v("silence", m.silence);
}

namespace {

struct StoredQueue {
  std::vector<LockQueue::Waiter> waiters{};
};
CCTL_DESCRIBE(StoredQueue) { v("waiters", m.waiters); }

}  // namespace

std::string lockQueueKey(const std::string& service) { return "queue/" + service; }

LockQueue::LockQueue(registry::Registers& registers, const std::string& service, ChangeRecord own,
                     const Clock& clock, Liveness liveness)
    : registers_(registers),
      key_(lockQueueKey(service)),
      own_(std::move(own)),
      timer_(clock),
      liveness_(std::move(liveness)) {}

LockQueue::~LockQueue() {
  if (beat_ > 0) (void)write(false);  // otherwise the place expires
}

// A damaged queue counts as empty, because it must not keep everybody from the service.
Result<LockQueue::Waiters> LockQueue::decode(const protocol::RegisterValue& value) {
  const Result<StoredQueue> queue = readRecord<StoredQueue>(value.value, "queue");
  if (!queue && queue.error().code == Code::kRefused) return fail(queue.error());
  Waiters waiters = queue.value_or(StoredQueue()).waiters;
  for (Waiter& one : waiters) one.silence += value.age;
  return waiters;
}

JsonText LockQueue::encode(const Waiters& waiters) {
  return waiters.empty() ? JsonText() : writeRecord(StoredQueue{waiters});
}

// No two clocks are compared. The register's age can be too low, so each waiter measures too.
Result<LockQueue::Waiters> LockQueue::liveWaiters(const protocol::RegisterValue& value) {
  CCTL_TRY(Waiters waiters, decode(value));
  const Millis now = timer_.elapsed();
  auto known = std::exchange(renewals_, {});
  for (Waiter& one : waiters) {
    const auto& [renewal, at] = *known.try_emplace({one.command.id, one.beat}, now).first;
    one.silence = std::max(one.silence, now - at);
    renewals_[renewal] = now - one.silence;
  }
  std::erase_if(waiters, [&](const Waiter& one) {
    return one.command.id != own_.id && liveness_.is_dead(one.command.identity, one.silence);
  });
  return waiters;
}

Result<std::vector<ChangeRecord>> LockQueue::findAhead(const protocol::RegisterValue& value) {
  CCTL_TRY(const Waiters waiters, liveWaiters(value));
  std::vector<ChangeRecord> ahead;
  for (const Waiter& one : waiters) {
    if (one.command.id == own_.id) break;
    ahead.push_back(one.command);
  }
  return ahead;
}

Result<void> LockQueue::keepPlace() {
  if (beat_ > 0 && timer_.elapsed() - renewed_ < liveness_.renew_every) return {};
  ++beat_;
  Result<void> written = write(true);
  if (written) renewed_ = timer_.elapsed();
  const bool is_retried = !written && (written.error().code == Code::kConflict ||
                                       written.error().code == Code::kUnknownOutcome);
  return is_retried ? Result<void>() : written;
}

Result<void> LockQueue::write(bool stays) {
  const auto change = [&](const protocol::RegisterValue& value) -> Result<JsonText> {
    CCTL_TRY(Waiters waiters, liveWaiters(value));
    auto place =
        std::ranges::find_if(waiters, [&](const Waiter& one) { return one.command.id == own_.id; });
    if (place != waiters.end()) place = waiters.erase(place);
    if (stays) waiters.insert(place, {own_, beat_});
    return encode(waiters);
  };
  CCTL_CHECK(registry::update(registers_, key_, change));
  return {};
}

}  // namespace cctl::ops

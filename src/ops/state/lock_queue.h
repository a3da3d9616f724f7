// The register queue/S: the commands that wait for a service's lock, in the order of their arrival.
// It gives fairness only. The lock alone excludes.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "ops/fleet/runtime.h"
#include "ops/state/change_record.h"
#include "registry/register.h"

namespace cctl::ops {

std::string lockQueueKey(const std::string& service);

// One command's view of the queue. It gives up its place when it is destroyed.
class LockQueue {
 public:
  struct Liveness {
    Millis renew_every{0};
    std::function<bool(const Identity&, Millis silence)> is_dead;
  };
  struct Waiter {
    ChangeRecord command;
    uint64_t beat = 0;  // counts its renewals
    Millis silence{0};  // since the last one
  };

  LockQueue(registry::Registers& registers, const std::string& service, ChangeRecord own,
            const Clock& clock, Liveness liveness);
  ~LockQueue();
  LockQueue(const LockQueue&) = delete;
  LockQueue& operator=(const LockQueue&) = delete;

  // The live commands that have come before this one, by the register's current value.
  [[nodiscard]] Result<std::vector<ChangeRecord>> findAhead(const protocol::RegisterValue& value);
  // Takes the last place, or renews its place if that is due.
  [[nodiscard]] Result<void> keepPlace();

 private:
  using Waiters = std::vector<Waiter>;

  static Result<Waiters> decode(const protocol::RegisterValue& value);
  static JsonText encode(const Waiters& waiters);
  Result<Waiters> liveWaiters(const protocol::RegisterValue& value);
  Result<void> write(bool stays);

  registry::Registers& registers_;
  const std::string key_;
  const ChangeRecord own_;
  const Timer timer_;
  const Liveness liveness_;
  uint64_t beat_ = 0;
  Millis renewed_{0};
  // When each renewal of another command was made, by this command's timer.
  std::map<std::pair<std::string, uint64_t>, Millis> renewals_;
};

}  // namespace cctl::ops

// Lets the services that one command changes side by side share each host's bound on starts. A
// start counts only until its instance is ready, so observations and drains overlap freely.
#pragma once

#include <map>
#include <mutex>

#include "model/plan/plan.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Thread-safe.
class StartTurns {
 public:
  // `bounds` must outlive it.
  explicit StartTurns(const StartBounds& bounds) : bounds_(bounds) {}

  // A service may exceed the bound while no other starts on the host, as it does when it runs
  // alone.
  bool tryToBegin(const Placed& start);
  void end(const Placed& start);

 private:
  const StartBounds& bounds_;
  std::mutex mutex_;
  std::map<HostName, std::map<ServiceName, size_t>> starting_;
};

// Waits for a turn, if the operation has StartTurns, and holds it. Ctrl-C ends the wait.
class StartTurn {
 public:
  StartTurn(const Operation& operation, const Placed& start);
  ~StartTurn();
  StartTurn(const StartTurn&) = delete;
  StartTurn& operator=(const StartTurn&) = delete;

 private:
  StartTurns* turns_;  // null: it holds none
  Placed start_;
};

}  // namespace cctl::ops

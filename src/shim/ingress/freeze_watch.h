// Tells a frozen HAProxy from a busy one. Both may fail to answer on the runtime socket, but a busy
// one runs, or waits for a CPU. HAProxy's own watchdog ends a thread that loops forever.
#pragma once

#include <cstdint>
#include <optional>

#include "base/clock.h"

namespace cctl::shim {

struct WorkerActivity {
  int pid = 0;
  uint64_t switches = 0;  // the context switches of all its threads
  bool is_runnable = false;
  bool operator==(const WorkerActivity&) const = default;
};
// Of the newest worker of this master process, or of the master if it has none.
WorkerActivity readWorkerActivity(int master);

// Kills the master and its workers, so that the supervisor starts a new proxy.
void killProxy(int master);

class FreezeWatch {
 public:
  // Call it after each query. `silent` is empty if HAProxy has answered, or has no process.
  void record(const std::optional<WorkerActivity>& silent, SteadyTime now);

  bool isFrozen() const { return still_for_ >= kFrozenAfter; }
  bool needsRestart() const { return still_for_ >= kRestartAfter; }

 private:
  static constexpr Millis kFrozenAfter{5'000};
  static constexpr Millis kRestartAfter{15'000};

  std::optional<WorkerActivity> last_;
  SteadyTime last_active_{};
  SteadyTime::duration still_for_{0};
};

}  // namespace cctl::shim

#include "serve/decide/lapse_memory.h"

#include <algorithm>
#include <utility>

#include "ops/serving/withdrawals.h"

namespace cctl::serve {

ops::LapseHistory LapseMemory::observe(const ops::Snapshot& snapshot, Millis now) {
  // The cause of the last pause has lasted until now.
  const Millis before = std::exchange(pause_, ops::pauseOfWithdrawals(snapshot));
  paused_until_ = std::max(paused_until_, now + std::max(before, pause_));
  ops::LapseHistory history{.pause = paused_until_ - now};

  const std::map<Placed, Flaps> known = std::exchange(flaps_, {});
  for (const auto& [host, state] : snapshot.hosts)
    for (const protocol::InstanceStatus& status : state.instances) {
      if (!status.current) continue;
      const Placed where{{snapshot.service, status.index}, host};
      const auto earlier = known.find(where);
      const bool has_flapped = earlier != known.end() && earlier->second.pid == status.pid;
      if (!has_flapped && !status.failsRepeatedCheck()) continue;
      Flaps& flaps = flaps_[where] = has_flapped ? earlier->second : Flaps{status.pid};
      status.failsRepeatedCheck() ? flaps.damper.onFailing(now) : flaps.damper.onReady(now);
      history.holds[where] = flaps.damper.holdLeft(now);
    }
  return history;
}

}  // namespace cctl::serve

// Tells how long a link's target has been away, so that connections wait once for each outage. A
// wait for each connection would occupy every worker of the program. It has no clock.
#pragma once

#include <algorithm>
#include <optional>

#include "base/clock.h"

namespace cctl::shim {

class LinkOutage {
 public:
  // `has_new`: one of the ready endpoints was not ready before.
  void onEndpoints(bool has_ready, bool has_new, Millis wait, SteadyTime now) {
    if (has_new) since_.reset();
    if (!has_ready) suspect(wait, now);
    has_ready_ = has_ready;
  }

  // Returns how long it may wait. It counts as the start of an outage until one is connected.
  Millis onConnection(Millis wait, SteadyTime now) {
    return std::max(Millis(0), std::chrono::ceil<Millis>(suspect(wait, now) + wait - now));
  }

  void onDialed(bool is_connected, SteadyTime now) {
    if (is_connected) since_.reset();
    last_seen_ = now;
  }

 private:
  // An endpoint that stays published may have come back while nobody tried it.
  SteadyTime suspect(Millis wait, SteadyTime now) {
    if (!since_ || (has_ready_ && now - last_seen_ > wait)) since_ = now;
    last_seen_ = now;
    return *since_;
  }

  bool has_ready_ = false;
  std::optional<SteadyTime> since_;
  SteadyTime last_seen_{};
};

}  // namespace cctl::shim

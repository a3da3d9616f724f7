// Remembers a service's lapses, for the rules of ops/serving/withdrawals.h. It has no clock.
#pragma once

#include <map>

#include "ops/core/snapshot.h"
#include "serve/decide/flap_damper.h"

namespace cctl::serve {

class LapseMemory {
 public:
  // Call it at every change of the service, with the lost hosts in the snapshot.
  ops::LapseHistory observe(const ops::Snapshot& snapshot, Millis now);

 private:
  struct Flaps {
    int pid = 0;  // another process starts without a hold
    FlapDamper damper{};
  };

  std::map<Placed, Flaps> flaps_;
  Millis pause_{0};  // that the last observation called for
  Millis paused_until_{0};
};

}  // namespace cctl::serve

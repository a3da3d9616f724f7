// How the instances of a service were doing before a command changed any. A plan takes its order
// from this, and a rollout is not blamed for what was wrong already.
#pragma once

#include <set>

#include "model/core/names.h"

namespace cctl {

struct ServiceState {
  std::set<InstanceId> serving{};  // see ops/serving/serving.h
  std::set<InstanceId> lapsed{};   // have failed their latest repeated readiness check
  // Are failing, or have not outlasted the watch of a first batch since their last crash.
  std::set<InstanceId> crashing{};
  std::set<InstanceId> crashed{};  // in the last ten minutes
  std::set<InstanceId> down{};     // are wanted, and unready or withdrawn
  bool is_outage = false;          // instances are wanted, and none serves
  // Every wanted instance has crashed or cannot start. One that runs and only fails its check has
  // not, because the fault may be its database's.
  bool has_crashed = false;
};

}  // namespace cctl

// What a restore and the problems after it both advise.
#pragma once

#include "ops/state/records.h"

namespace cctl::ops {

inline constexpr char kRestoreAction[] = "restore";  // in the history

// Without "clusterctl". It leaves a waiting canary as it is.
inline std::string repeatHooksCommand(const ServiceName& application, const Desired& desired) {
  const bool waits = desired.waitsAfterCanary();
  return fmt::format("deploy {} {} --run-hooks{}", application,
                     waits ? desired.rolling_to : desired.version, waits ? " --canary-only" : "");
}

}  // namespace cctl::ops

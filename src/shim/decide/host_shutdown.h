// How the shim marks the stops that a clean shutdown of its host causes.
#pragma once

namespace cctl::shim {

// The caller's reason in the `shutdown` request that `stop-with-host` sends.
inline constexpr char kHostShutsDown[] = "the host shuts down";
// ExitReport::stopped_for of each process that this request stops. The state file stores it.
inline constexpr char kStoppedForShutdown[] = "host shutdown";

}  // namespace cctl::shim

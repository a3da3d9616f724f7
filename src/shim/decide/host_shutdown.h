// The order of the stops at a clean shutdown of the host, and how the shim marks them.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"

namespace cctl::shim {

// The caller's reason in the `shutdown` request that `stop-with-host` sends.
inline constexpr char kHostShutsDown[] = "the host shuts down";
// ExitReport::stopped_for of each process that this request stops. The state file stores it.
inline constexpr char kStoppedForShutdown[] = "host shutdown";

// Then all services get their stop signal, because systemd waits only two minutes for a user's
// units.
inline constexpr Millis kStopInOrderWithin{60'000};

// The services that still run, each with those that it depends on.
using RunningServices = std::map<std::string, std::set<std::string>>;

// The services behind GenerationSpec::needs.
std::set<std::string> servicesInNeeds(const std::vector<std::string>& needs);

// Each service with all those of `running` that it depends on, also through others.
RunningServices withIndirectDependencies(const RunningServices& running);

// Those that no other one depends on. Generations of different ages can form a cycle, whose
// services stop together.
std::set<std::string> nextToStop(const RunningServices& running);

}  // namespace cctl::shim

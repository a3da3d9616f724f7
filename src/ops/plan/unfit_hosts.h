// Leaves out hosts that answer, but cannot take a change, such as one with a full disk. Pure.
//
// failure_policy.h says when a command may. The instances there stay as they are, count as failed,
// and still count as serving if they do.
#pragma once

#include "ops/plan/intent.h"

namespace cctl::ops {

// Fails with the error of an unfit host, unless the plan may go on without those.
[[nodiscard]] Result<void> checkUnfitHosts(const Planned& planned);

// The hosts on which the plan would start or reload an instance.
std::vector<HostName> hostsToChange(const Planned& planned);
// Whether a wanted instance is left for the plan without these hosts.
bool hasOtherHost(const Intent& intent, const Desired& desired, const HostErrors& unfit);

// Plans again without the instances on these hosts.
void leaveOut(const HostErrors& unfit, Planned& planned);
std::vector<InstanceFailure> failuresOnUnfitHosts(const Planned& planned);

}  // namespace cctl::ops

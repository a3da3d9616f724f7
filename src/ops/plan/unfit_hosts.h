// Leaves out hosts that answer, but cannot take a change, such as one with a full disk. Pure.
//
// A recovery does so by itself, and any other deploy with --skip-unreachable. The instances there
// stay as they are, count as failed, and still count as serving if they do.
#pragma once

#include "ops/plan/intent.h"

namespace cctl::ops {

constexpr char kAdviceOnUnfitHost[] =
    "repair that host, or add --skip-unreachable to go on without it";

// Whether a rollout may go on without a host that has answered with `why`.
bool mayLeaveOut(const Error& why, bool is_recovery, bool skips_unfit);
// Fails with the errors of its unfit hosts, unless it may go on without them.
[[nodiscard]] Result<void> checkMayLeaveOut(const Planned& planned);

// The hosts on which the plan would start or reload an instance.
std::vector<HostName> hostsToChange(const Planned& planned);
// Whether a wanted instance is left for the plan without these hosts.
bool hasOtherHost(const Intent& intent, const Desired& desired, const HostErrors& unfit);

// Plans again without the instances on these hosts.
void leaveOut(const HostErrors& unfit, Planned& planned);
std::vector<InstanceFailure> failuresOnUnfitHosts(const Planned& planned);

}  // namespace cctl::ops

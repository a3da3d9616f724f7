// Decides what each instance is to run. Failover, a returning host, `start`, a move and recovery
// all ask here.
#pragma once

#include "ops/core/snapshot.h"

namespace cctl::ops {

RolloutTarget deployedTarget(const Desired& desired);
// That of the open rollout for one of its canaries, and otherwise the deployed one.
RolloutTarget targetOf(const Desired& desired, int index);
// Whether targetOf() holds for every instance. During any other rollout, each may run either.
bool areTargetsKnown(const Desired& desired);
// The revision of the open rollout's values, or "".
std::string stagedRevision(const Desired& desired);

// Whether a rollout has passed over this generation.
bool isBehind(const Desired& desired, const HostName& host, const protocol::InstanceStatus& status);
// Whether a recovery has tried to replace this instance, and has gone on without it. It still runs
// what the operator wanted to get rid of.
bool wasPassedByRecovery(const Desired& desired, int index);
// Whether such an instance may lose its clients: half of the instances, and `upgrade.min_serving`,
// serve the deployed spec.
bool canSparePassed(const Snapshot& snapshot);
// Whether `scale` has placed the instance, and not started it yet.
bool awaitsFirstStart(const Desired& desired, int index);
// Whether a start must make a new generation. `status` is the current one, and may be null.
bool needsRenewal(const Desired& desired, const HostName& host,
                  const protocol::InstanceStatus* status);

// A lost instance keeps the version that it had published during an unfinished rollout. For the
// rollout of an older build, `seen` maps versions to the spec digests that hosts have reported.
RolloutTarget targetAfterLoss(const Snapshot& snapshot, int index,
                              const std::map<std::string, std::string>& seen);

}  // namespace cctl::ops

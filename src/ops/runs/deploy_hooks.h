// Runs pre_deploy and post_deploy once per new version. All of this needs the service's lock.
#pragma once

#include <optional>

#include "ops/runs/one_off.h"
#include "ops/state/hook_record.h"

namespace cctl::ops {

// The hook that ran and failed, if any. After an error, a hook may still be running.
using HookResult = Result<std::optional<InstanceFailure>>;

// Waits for the hook of an earlier command, then runs pre_deploy beside the first reachable
// instance if it is due. With `repeat`, both hooks are due. kUnreachable if the earlier hook's host
// cannot tell its result.
[[nodiscard]] HookResult runPreDeploy(const Effects& effects, const Planned& planned, bool repeat);

// After a successful rollout: runs post_deploy if runPreDeploy() found it due.
[[nodiscard]] HookResult runPostDeploy(const Effects& effects, const RunSetting& setting,
                                       const Placed& where);

// For dry runs: reports the hooks that would be awaited or skipped.
void reportUnplannedHooks(Operation& operation, const Planned& planned, const HookRecord& record,
                          bool repeat);

// Pure: the hooks that a deploy of this version has to run, in order.
std::vector<DeployHook> dueHooks(const ServiceHooks& hooks, const Desired& desired,
                                 const HookRecord& record, const std::string& version,
                                 bool repeat = false);

// Removes the record of the hooks and the stored secrets of a service that is gone.
[[nodiscard]] Result<void> removeHooksAndSecrets(const Effects& effects);

// A replica set's own hooks run beside its primary, if it has one. Those of a stateless service
// avoid a stopped instance, whose host may be broken.
Placed hookPlace(Operation& operation, const Planned& planned, const Placed& usual);

}  // namespace cctl::ops

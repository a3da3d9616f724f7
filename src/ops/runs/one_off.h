// Runs a command on a host with a service's release, user, environment and config.
//
// A *run* is a process that is meant to end. This folder handles three kinds:
//   one-off command   `run`, and a manifest's `check`. It ends with its connection.
//   deploy hook       `pre_deploy` and `post_deploy` (deploy_hooks.h). It outlives its connection.
//   run of a job      The shim starts it on schedule (job_runs.h).
//
// 1. A hook runs once for each new version, under the service's lock. It is recorded before it
//    starts, so the next command waits for it, and does not start a second one.
// 2. A plan that would disturb a run says so first (work_in_progress.h).
// 3. A job's run may finish before the job is stopped.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "ops/core/render.h"
#include "ops/effects/effects.h"
#include "ops/plan/progress.h"
#include "ops/runs/run_input.h"
#include "protocol/runs.h"

namespace cctl::ops {

// With today's endpoints, and the ports that the instance has on that host.
[[nodiscard]] Result<OneOffRendering> renderForRun(Operation& operation, const RunSetting& setting,
                                                   const Placed& where, DeployHooks hooks,
                                                   int generation = 0);

// `stream` is protocol::kRunStdout or kRunStderr.
using OnRunOutput = std::function<void(char stream, std::string_view bytes)>;

// Blocks until the command has ended. Secrets are masked in the result's last lines, which are set
// for any kind of run, but not in what `on_output` (may be empty) gets. `input` is for a request
// that takes input.
[[nodiscard]] Result<protocol::RunResult> runOneOff(Operation& operation, const HostName& host,
                                                    const protocol::RunRequest& request,
                                                    const OnRunOutput& on_output = {},
                                                    RunInput* input = nullptr);

// Waits for a detached run. kNotFound if it never started.
[[nodiscard]] Result<protocol::RunResult> awaitOneOff(Operation& operation, const HostName& host,
                                                      const protocol::RunAwaitRequest& request);

std::string runEndText(const protocol::RunResult& result);  // "exit status 1"

// `what` names the command, such as "pre_deploy".
InstanceFailure runFailure(const Placed& where, std::string_view what,
                           const protocol::RunResult& result);

// Runs the manifest's `check` on the new rendering of each instance, and returns the failures. Run
// it before a plan stops anything.
// A failure has a `cause` if the check could not run.
std::vector<InstanceFailure> checkRenderings(const Effects& effects, const RunSetting& setting,
                                             const Placement& instances);

}  // namespace cctl::ops

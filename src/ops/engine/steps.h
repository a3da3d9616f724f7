// One function for each kind of step. Each reads the progress so far, acts through the effects, and
// returns what it did. Only the executor calls them.
#pragma once

#include "ops/effects/execution.h"

namespace cctl::ops {

// steps_start.cc
StepResult perform(const Execution& run, const StartStep& step, const Progress& progress);
StepResult perform(const Execution& run, const StartExistingStep& step, const Progress& progress);
StepResult perform(const Execution& run, const RestartStep& step, const Progress& progress);
StepResult perform(const Execution& run, const ReloadStep& step, const Progress& progress);
StepResult perform(const Execution& run, const ResumeStep& step, const Progress& progress);
StepResult perform(const Execution& run, const RevertStep& step, const Progress& progress);
[[nodiscard]] Result<protocol::GenerationSpec> renderFor(const Execution& run, const Placed& where,
                                                         int generation,
                                                         const std::map<std::string, int>& ports,
                                                         const EndpointsByService& endpoints);
// Reads the endpoints before the plan, and finds out which of their ports answer.
[[nodiscard]] Result<void> observeBefore(const Execution& run, const Plan& plan,
                                         Progress& progress);

// steps_reconfigure.cc
StepResult perform(const Execution& run, const ReconfigureStep& step, const Progress& progress);

// steps_restore.cc
StepResult perform(const Execution& run, const RestoreDataStep& step, const Progress& progress);
StepResult perform(const Execution& run, const RevertDataStep& step, const Progress& progress);

// steps_observe.cc
StepResult perform(const Execution& run, const ObserveStep& step, const Progress& progress);
// Waits until one of these instances fails, or until `watch` has passed. It ends early if a host of
// the service is lost, because a failover needs the lock, or if the lock is lost.
StepResult watchBatch(const Execution& run, const std::vector<InstanceId>& ids, const Timer& watch,
                      const Progress& progress);
// What has happened to the started instances, of any wave, that are not known to have failed.
struct Setbacks {
  std::vector<InstanceFailure> crashed{};
  bool has_lapse = false;
};
// With `sample`, the number of a wave, it asks only a few of many hosts.
Setbacks findSetbacks(const Execution& run, const Progress& progress, std::optional<size_t> sample);
// The lock holds the failover of a dead host up. If the rollout would fail at that host, it
// therefore fails now.
[[nodiscard]] Result<void> checkOtherHosts(const Execution& run, const Progress& progress);
// The started instances whose hosts were lost during later waves.
StepResult findLostSince(const Execution& run, const Progress& progress);

// steps_clients.cc
StepResult perform(const Execution& run, const PublishStep& step, const Progress& progress);
StepResult perform(const Execution& run, const WithdrawStep& step, const Progress& progress);
StepResult perform(const Execution& run, const DrainStep& step, const Progress& progress);
StepResult perform(const Execution& run, const RestoreStep& step, const Progress& progress);
StepResult perform(const Execution& run, const CommitMoveStep& step, const Progress& progress);
StepResult perform(const Execution& run, const RecordStep& step, const Progress& progress);
StepResult perform(const Execution& run, const SwapStep& step, const Progress& progress);
// Publishes what the plan keeps, and stops the orphans beside it.
StepResult adoptKept(const Execution& run, const Plan& plan, const Progress& progress);

// steps_stop.cc
StepResult perform(const Execution& run, const MarkStep& step, const Progress& progress);
StepResult perform(const Execution& run, const StopStep& step, const Progress& progress);
StepResult perform(const Execution& run, const HoldStep& step, const Progress& progress);
StepResult perform(const Execution& run, const SignalStep& step, const Progress& progress);
StepResult perform(const Execution& run, const ForgetStep& step, const Progress& progress);
StepResult perform(const Execution& run, const DiscardStep& step, const Progress& progress);
StepResult perform(const Execution& run, const CopyDataStep& step, const Progress& progress);
// A hook that fails stops nothing.
StepResult runPreStops(const Execution& run, const std::vector<OldGeneration>& leaving);

// With a lock, an interrupt must not end a wait for an instance, which would stay withdrawn.
inline const CancelToken* cancelWithoutLock(const Execution& run) {
  return run.lease == nullptr ? run.operation.cancel : nullptr;
}

template <typename T>
std::optional<Error> errorOf(const Result<T>& result) {
  return result ? std::nullopt : std::optional(result.error());
}

// One error with the messages of all that failed.
inline std::optional<Error> joinErrors(const std::vector<Result<void>>& results) {
  std::optional<Error> joined;
  for (const Result<void>& one : results)
    if (!one)
      joined =
          Error{one.error().code, (joined ? joined->message + "; " : "") + one.error().message};
  return joined;
}

// Publishes members as unhealthy before they start, so that a slow one keeps no client from the
// primary.
[[nodiscard]] Result<void> publishAhead(const Execution& run,
                                        const std::vector<OldGeneration>& members,
                                        const Progress& progress);

// For an instance that was killed while it may have saved its data. The change goes on.
InstanceFailure cutSaveOf(const Placed& where);

}  // namespace cctl::ops

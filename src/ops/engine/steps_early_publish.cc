#include "ops/engine/steps_early_publish.h"

#include <algorithm>
#include <utility>

#include "ops/engine/dependants.h"
#include "ops/engine/steps.h"
#include "ops/ports/reachability.h"

namespace cctl::ops {

std::vector<InstanceFailure> findUnreachable(const Execution& run, const Progress& progress,
                                             const std::map<InstanceId, Running>& ready) {
  std::vector<Endpoint> fresh;
  for (const auto& [id, running] : ready)
    if (const auto host = run.operation.fleet.await(running.host))
      fresh.push_back(readyEndpoint({id, running.host}, (*host)->published_address,
                                    run.setting.version, running.ports));
  auto problems = checkReachable(run.operation, run.manifest(), fresh, progress.answering_ports);
  // The proxies are known to reach the addresses that serve already.
  std::erase_if(fresh, [&](const Endpoint& one) {
    return std::ranges::count(progress.published, one.address, &Endpoint::address) > 0;
  });
  if (problems.empty() && run.policy.is_supervised)
    problems = checkReachableFromProxies(run.operation, run.manifest(), fresh);
  std::vector<InstanceFailure> failures;
  for (const auto& [where, problem] : problems)
    failures.push_back({where.instance, where.host, problem});
  return failures;
}

EarlyPublisher::EarlyPublisher(const Execution& run, const Progress& progress)
    : run_(run), progress_(progress), operation_(run.operation), for_dependents_(run.operation) {}

void EarlyPublisher::add(const InstanceId& id, const Running& running) {
  std::unique_lock lock(mutex_);
  waiting_[id] = running;
  if (std::exchange(is_publishing_, true)) return;
  while (!waiting_.empty()) {
    std::map<InstanceId, Running> ready = std::exchange(waiting_, {});
    lock.unlock();
    if (!result_.error && !operation_.isCancelled()) publish(std::move(ready));
    lock.lock();
    are_dependents_behind_ |= !result_.published.empty();
  }
  is_publishing_ = false;
}

void EarlyPublisher::beginLane() {
  const std::lock_guard lock(mutex_);
  ++lanes_;
}

// The instances were down, so a dependent service that fails with them is no reason to undo them.
void EarlyPublisher::endLane() {
  std::unique_lock lock(mutex_);
  --lanes_;
  if (std::exchange(is_notifying_, true)) return;
  while (are_dependents_behind_ && !error_of_dependents_ && !for_dependents_.isCancelled()) {
    awaitOtherLanes(lock);
    are_dependents_behind_ = false;
    lock.unlock();
    for_dependents_.reached("dependants");
    error_of_dependents_ =
        errorOf(reconfigureDependents(for_dependents_, run_.service(), Why::kChanged));
    lock.lock();
  }
  is_notifying_ = false;
}

// Instances that become ready within moments of each other cost a dependent service one restart.
void EarlyPublisher::awaitOtherLanes(std::unique_lock<std::mutex>& lock) {
  constexpr Millis kTogether{3'000}, kPoll{50};
  Runtime& runtime = for_dependents_.runtime();
  for (const Timer end(runtime, kTogether); lanes_ > 0 && !end.passed();) {
    lock.unlock();
    const Result<void> slept = runtime.sleep(kPoll, for_dependents_.cancel);
    lock.lock();
    if (!slept) return;
  }
}

void EarlyPublisher::publish(std::map<InstanceId, Running> ready) {
  const Execution checking(run_, operation_, run_.setting);
  std::vector<InstanceFailure> failures = findUnreachable(checking, progress_, ready);
  // A host may have been lost while its instance waited here. That fails only this instance.
  for (const auto& [id, running] : ready)
    if (const auto host = operation_.fleet.await(running.host);
        !host && host.error().code == Code::kUnreachable &&
        std::ranges::count(failures, id, &InstanceFailure::id) == 0)
      failures.push_back(failureOf(id, running.host, host.error()));
  for (InstanceFailure& one : failures) {
    ready.erase(one.id);
    result_.results.failures.push_back(std::move(one));
  }
  PublishStep step;
  for (const auto& [id, running] : ready) step.items.push_back(id);
  result_.published.append_range(step.items);
  Progress started;
  started.results.started = std::move(ready);
  Execution publishing(operation_, *run_.lease, run_.setting);
  publishing.defers_dependents = operation_.runtime().rules().publishes_before_dependents;
  result_.error = perform(publishing, step, started).error;
}

void EarlyPublisher::finish(StepResult& result) {
  for_dependents_.deaf.merge(operation_.deaf);
  run_.operation.takeFindings(for_dependents_);
  result.results.failures.append_range(result_.results.failures);
  result.published = result_.published;
  result.error = result_.error ? result_.error : error_of_dependents_;
  if (!result.error && operation_.isCancelled()) result.error = {Code::kCancelled, "interrupted"};
}

}  // namespace cctl::ops

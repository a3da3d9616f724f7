// Publishes each instance of a StartStep as soon as it is ready, while the others still start.
// Dependent services follow on another thread, so that no instance waits for their restarts.
#pragma once

#include <map>
#include <mutex>
#include <optional>

#include "ops/effects/execution.h"

namespace cctl::ops {

// The failures of those ready instances that clients or proxies could not connect to.
std::vector<InstanceFailure> findUnreachable(const Execution& run, const Progress& progress,
                                             const std::map<InstanceId, Running>& ready);

class EarlyPublisher {
 public:
  // It works with a copy of the operation, which the starts read meanwhile.
  EarlyPublisher(const Execution& run, const Progress& progress);

  // Publishes the instance. Any thread may call it. If another one is publishing, it returns at
  // once, and that thread publishes this instance next.
  void add(const InstanceId& id, const Running& running);
  // A thread calls these before and after its starts. The second gives the dependent services what
  // was published, unless another thread does that.
  void beginLane();
  void endLane();
  // Afterwards: adds what it has done to the result of the starts.
  void finish(StepResult& result);

 private:
  void publish(std::map<InstanceId, Running> ready);
  void awaitOtherLanes(std::unique_lock<std::mutex>& lock);

  const Execution& run_;
  const Progress& progress_;
  Operation operation_;
  StepResult result_;
  Operation for_dependents_;
  std::optional<Error> error_of_dependents_;

  std::mutex mutex_;  // guards what follows
  std::map<InstanceId, Running> waiting_;
  size_t lanes_ = 0;  // in progress
  bool is_publishing_ = false;
  bool are_dependents_behind_ = false;
  bool is_notifying_ = false;
};

}  // namespace cctl::ops

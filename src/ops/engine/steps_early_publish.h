// Publishes each instance of a StartStep as soon as it is ready, while the others still start.
#pragma once

#include <map>
#include <mutex>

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
  // Afterwards: adds what it has done to the result of the starts.
  void finish(StepResult& result);

 private:
  void publish(std::map<InstanceId, Running> ready);

  const Execution& run_;
  const Progress& progress_;
  Operation operation_;
  StepResult result_;

  std::mutex mutex_;  // guards what follows
  std::map<InstanceId, Running> waiting_;
  bool is_publishing_ = false;
};

}  // namespace cctl::ops

// Copies the releases of a rollout to its spare hosts (stageOnStandbys), beside the rollout. A few
// instances thus do not wait for the copies to a large group. Only the command's end does.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "ops/artifacts/push.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Not thread-safe.
class StandbyCopies {
 public:
  // It owns its values, because the rollout may change its own meanwhile.
  struct Copy {
    ReleaseSource release;
    Manifest manifest;
    std::string spec;
    std::vector<HostConnection*> placed;
    std::vector<HostName> skipped;
  };

  // Replaces a copy of the same service that has not begun.
  void add(Copy copy);

  // Runs `rollout` beside the copies, and then makes those that it has added. If it returns false,
  // nothing was committed, and the copies are cancelled.
  void runBeside(Operation& operation, const std::function<bool()>& rollout);

 private:
  std::map<ServiceName, Copy> waiting_;
};

}  // namespace cctl::ops

// Lets the leader remove secrets from a host that was unreachable when it ceased to keep them.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "serve/master/master_context.h"

namespace cctl::serve {

// Not thread-safe.
class KeeperSweep {
 public:
  explicit KeeperSweep(const MasterContext& context) : context_(context) {}

  // It reads the registry only if a host has returned, a service has changed, work is left, or
  // after many runs.
  void run(const std::shared_ptr<Term>& term);

 private:
  const MasterContext& context_;
  std::map<HostName, WallTime> cleared_;  // since when each host was up at the last complete run
  std::string services_;                  // what was deployed where at the last run
  size_t idle_runs_ = 0;
};

}  // namespace cctl::serve

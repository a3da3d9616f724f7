// The rule of progress: once the faults end, every desired instance runs or has a permitted reason
// not to, and every job runs when it is due.
#pragma once

#include <functional>
#include <map>
#include <optional>

#include "sim/supervisor/oracle.h"

namespace cctl::shim::sim {

// An instance is desired if the last request about it was a start, and the answer was "ready".
class Progress {
 public:
  explicit Progress(const Machine& machine) : machine_(machine) {}

  // Call the result with the generation that became ready.
  std::function<void(int)> onStartRequested(const protocol::InstanceRef& ref);
  // Generation 0 stands for all.
  void onStopRequested(const GenerationId& id);
  void onAttempt(const GenerationId& id) { ++attempts_[id]; }
  void onCleanExit(const GenerationId& id) { ended_cleanly_.insert(id); }

  // The first instance that has neither run since `since`, nor a reason. Call it at every tick.
  std::optional<Violation> findStalled(WallTime since);

 private:
  struct Instance {
    int requests = 0;
    int desired = 0;  // the generation; 0 if nothing more is expected of the instance
  };

  bool runs(const protocol::InstanceRef& ref, WallTime since) const;
  bool mayRest(const GenerationId& id) const;

  const Machine& machine_;
  std::map<protocol::InstanceRef, Instance> instances_;
  std::map<GenerationId, int> attempts_;
  std::set<GenerationId> ended_cleanly_;
};

}  // namespace cctl::shim::sim

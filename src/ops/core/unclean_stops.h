// The stops of a command that were not clean: `pre_stop` has failed, or a process was killed while
// it may have saved its data.
//
// They are no InstanceFailure, because nothing may be skipped, undone or left unwatched for their
// sake. They only turn the command's exit code 0 into 2, and its ending in the history into
// "partial".
#pragma once

#include <mutex>
#include <string>
#include <vector>

#include "model/place/placement.h"

namespace cctl::ops {

struct UncleanStop {
  Placed where;
  std::string problem;
};

// Thread-safe.
class UncleanStops {
 public:
  void add(UncleanStop stop) {
    const std::lock_guard lock(mutex_);
    stops_.push_back(std::move(stop));
  }
  // In the order in which they were added.
  std::vector<UncleanStop> all() const {
    const std::lock_guard lock(mutex_);
    return stops_;
  }

 private:
  mutable std::mutex mutex_;
  std::vector<UncleanStop> stops_;
};

}  // namespace cctl::ops

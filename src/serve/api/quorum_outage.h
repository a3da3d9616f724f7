// Measures how long the master has been without the registry's quorum.
#pragma once

#include <algorithm>
#include <memory>
#include <mutex>
#include <optional>

#include "serve/core/cluster_model.h"

namespace cctl::serve {

// Thread-safe.
class QuorumOutage {
 public:
  // Both must outlive it.
  QuorumOutage(ClusterModel& model, const Clock& clock)
      : model_(model), clock_(clock), subscription_(model.subscribe([this] { (void)age(); })) {}

  // nullopt while there is a quorum; otherwise at least 1 ms.
  std::optional<Millis> age() {
    const std::lock_guard lock(mutex_);
    if (model_.master().has_quorum) {
      since_.reset();
      return std::nullopt;
    }
    since_ = since_.value_or(clock_.steady());
    return std::max(Millis(1), std::chrono::floor<Millis>(clock_.steady() - *since_));
  }

 private:
  const ClusterModel& model_;
  const Clock& clock_;
  std::mutex mutex_;
  std::optional<SteadyTime> since_;
  const std::shared_ptr<void> subscription_;  // last, because it uses the other members
};

}  // namespace cctl::serve

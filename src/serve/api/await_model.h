// Lets a request wait for something that the master is about to load.
#pragma once

#include "serve/api/handlers.h"

namespace cctl::serve {

constexpr Millis kLoadPatience{10'000};

// The first snapshot that `is_ready` accepts. At the deadline, or if the client leaves, the latest.
inline std::shared_ptr<const ClusterSnapshot> awaitModel(
    const Call& call, Deadline deadline,
    const std::function<bool(const ClusterSnapshot&)>& is_ready) {
  // A loading master changes its model constantly, and each new snapshot is a copy.
  constexpr Millis kCheckEvery{20};
  for (;;) {
    auto snapshot = call.api.cluster.model().snapshot();
    if (is_ready(*snapshot) || deadline.passed() || !pauseFor(kCheckEvery, call.gone))
      return snapshot;
  }
}

}  // namespace cctl::serve

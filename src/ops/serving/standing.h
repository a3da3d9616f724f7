// Says whether an instance works, and what an operator wants for it. It is derived from the
// registry and from the host's report, and never stored. Pure.
#pragma once

#include <string_view>

#include "ops/core/snapshot.h"

namespace cctl::ops {

// Why an instance could not answer a client.
enum class Obstacle {
  kNone,
  kLapsed,      // it is ready, but fails its repeated readiness check
  kNotReady,    // it starts, stops, has crashed, or fails its liveness check
  kNoProcess,   // its host has no such generation
  kHostSilent,  // its host has not answered, so nothing is known
  kHostLost,    // the leader has found its host to be down
};

// For a generation on a host that has answered. `status` is null if the host has none.
Obstacle obstacleOf(const protocol::InstanceStatus* status);

struct Standing {
  OperatorState operator_state = OperatorState::kInService;
  Obstacle obstacle = Obstacle::kNone;
  bool is_published = false;  // as ready, so clients are sent to it
  // The generation that was judged. It points into the snapshot, and may be null.
  const protocol::InstanceStatus* status = nullptr;

  bool isWanted() const { return operator_state == OperatorState::kInService; }
  bool isStopped() const { return operator_state == OperatorState::kStopped; }
  bool isDrained() const { return operator_state == OperatorState::kDrained; }
  // Its shim calls it ready, which it also does during a lapse.
  bool isReady() const { return obstacle <= Obstacle::kLapsed; }
  bool couldServe() const { return obstacle == Obstacle::kNone; }
  bool serves() const { return is_published && couldServe(); }
  // Also during a lapse, until a master withdraws it.
  bool hasClients() const { return is_published && isReady(); }
  // It is wanted, and known to be unready or withdrawn.
  bool isDown() const {
    return isWanted() && !hasClients() && !(is_published && obstacle == Obstacle::kHostSilent);
  }
};

// Judges the generation that gets the instance's clients, or else the current one at its place.
Standing standingOf(const Snapshot& snapshot, const Placed& placed);

// Such as "is stopped" or "fails its readiness check". Empty if the instance serves and is wanted.
std::string_view standingText(const Standing& standing);

}  // namespace cctl::ops

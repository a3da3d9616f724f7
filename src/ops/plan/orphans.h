// Selects the generations to stop, by their roles (model/plan/classify.h).
#pragma once

#include "ops/core/snapshot.h"

namespace cctl::ops {

struct Orphan {
  InstanceId id;
  HostName host;
  int generation = 0;
  std::string version;
  bool elsewhere = false;  // the instance belongs on another host, so all of it is removed here

  std::string why() const {
    return elsewhere ? "where it does not belong" : "left over from an incomplete rollout";
  }
};

// Which generations stay.
enum class Keep {
  kServing,      // per host, only the one that clients are sent to, if there is one
  kPublished,    // the published ones and the current ones
  kCurrentOnly,  // the current ones; use this once they are published
};

std::vector<Orphan> findOrphans(const Snapshot& snapshot, Keep keep);

}  // namespace cctl::ops

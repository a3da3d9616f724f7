// Keeps the image that a rollout replaces ready to start, so that undoing the rollout is quick.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "ops/engine/intents.h"

namespace cctl::ops {

// Pins the trees of the old images while it exists. It ignores failures, because a host builds a
// missing tree again, and ends a pin by itself.
class ImagePins {
 public:
  ImagePins(Operation& operation, const std::vector<Planned>& plans);
  ImagePins(const ImagePins&) = delete;
  ImagePins& operator=(const ImagePins&) = delete;
  ~ImagePins();

 private:
  void send(bool pinned) const;

  Operation& operation_;
  std::map<HostName, std::set<ServiceName>> services_;
};

}  // namespace cctl::ops

// Keeps the image that a rollout replaces ready to start, so that undoing the rollout is quick.
// Where an instance stops first, the new image is made ready too, so that its visitors wait less.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "ops/engine/execute_intent.h"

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
  // With the version to make ready, or "".
  std::map<HostName, std::map<ServiceName, std::string>> services_;
};

}  // namespace cctl::ops

// Passes the files of an instance to the user of a spec, without blocking the loop.
#pragma once

#include "protocol/generation_spec.h"
#include "shim/host.h"
#include "shim/os/workers.h"

namespace cctl::shim {

class OwnerPass {
 public:
  using Done = std::function<void(const Result<void>&)>;

  // Gives the instance's files to its user, if that has changed. The tree of an image must be
  // built. `done` is called at once or from the loop, and may destroy this object.
  void begin(Host& host, const protocol::GenerationSpec& spec, bool is_restart, const Done& done);

 private:
  std::optional<Worker> worker_;
};

}  // namespace cctl::shim

// Decides which instances a first start after a boot waits for. Pure.
//
// It waits for the instances of its dependencies on this host that are on their first start too.
// Nothing else can delay it: not a job, a member of its own cycle, or an instance that is stopped,
// has failed, or waits for a master or for data.
#pragma once

#include <string>
#include <vector>

#include "shim/decide/host_shutdown.h"
#include "shim/decide/lifecycle.h"

namespace cctl::shim {

// The current generation of an instance on this host.
struct BootingInstance {
  const protocol::GenerationSpec& spec;
  const Lifecycle& state;
  const GenerationRecord& record;
  bool lacks_data = false;  // the data of its owner is closed
};

struct AwaitedInstance {
  protocol::InstanceRef ref;
  // Counted from the boot: its start timeout, or a longer one of its own dependencies.
  Millis limit{0};
};

class BootRules {
 public:
  explicit BootRules(std::vector<BootingInstance> instances);

  std::vector<AwaitedInstance> awaitedBy(const protocol::GenerationSpec& spec) const;

 private:
  std::vector<BootingInstance> instances_;
  RunningServices indirect_;
};

}  // namespace cctl::shim

// Finds the instances that listen only on one address of the host, and so cannot follow a new one.
#pragma once

#include <map>

#include "protocol/generation_spec.h"
#include "protocol/instances.h"

namespace cctl::shim {

class BoundAddresses {
 public:
  // Adds `bound_address`, and a `network_problem` if the host has lost that address.
  void operator()(const protocol::GenerationSpec& spec, protocol::InstanceStatus& status);

 private:
  // The kernel is asked once for each process and rendering.
  struct Seen {
    int generation = 0;
    int pid = 0;
    size_t facts_hash = 0;
    std::string address{};
  };
  std::map<protocol::InstanceRef, Seen> seen_;
};

}  // namespace cctl::shim

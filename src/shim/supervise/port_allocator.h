// Chooses ports that no generation on this host needs.
#pragma once

#include "shim/os/ports.h"
#include "shim/supervise/generations.h"

namespace cctl::shim {

class PortAllocator {
 public:
  // Both must outlive it.
  PortAllocator(const Platform& platform, const Generations& generations)
      : platform_(platform), generations_(generations), chooser_(portFree, platform.seed) {}

  // Also binds the sockets. One that an older generation has is shared, unless the request excludes
  // its port.
  [[nodiscard]] Result<std::map<std::string, int>> allocate(
      const protocol::AllocateRequest& request);
  [[nodiscard]] Result<int> chooseForLink(PortPool pool);

 private:
  ReservedPorts reservedPorts(const protocol::AllocateRequest& request) const;

  const Platform& platform_;
  const Generations& generations_;
  PortChooser chooser_;
};

}  // namespace cctl::shim

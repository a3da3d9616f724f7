// Chooses the addresses on which an imported port listens. Pure.
#pragma once

#include "model/compose/project.h"
#include "model/core/port_scope.h"

namespace cctl::compose {

struct ExistingPort {
  PortMapping mapping;
  PortScope scope = PortScope::kLoopback;
};

struct Publishing {
  std::string host_address{};  // the published one
  bool has_separate_advertise = false;
  std::map<std::string, std::vector<ExistingPort>> existing{};  // in the inventory, by service
};

// Notes each port that listens on all addresses, or on fewer than under Compose. `name` is the
// port's in the manifest.
PortScope choosePortScope(const Service& service, const PortMapping& port, const std::string& name,
                          const Publishing& publishing, Problems& notes);

// The key that a port with this scope sets to true.
const char* keyOfScope(PortScope scope);

bool isEveryAddress(const std::string& ip);

}  // namespace cctl::compose

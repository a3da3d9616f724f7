// Sets a host up for NAT, and undoes that. The calls that run programs block, so the supervisor
// leaves them to `clusterctl-shim nat`.
#pragma once

#include <optional>
#include <string>

#include "base/result.h"
#include "shim/nat/rules.h"

namespace cctl::shim {

// nullopt if no shim has tried to set NAT up since the boot.
std::optional<NatState> readNatState();
bool hasNatContainers();

// A quick test of the table and of the interfaces. It runs no program.
bool isNatIntact(const NatState& state);

// Changes only what is missing, and stores the outcome. The state has a `problem` if that failed.
[[nodiscard]] Result<NatState> setUpNat();

// Exists once a deploy has reported the set-up. Unlike the state, it outlasts a boot.
std::string natMarkPath(const std::string& root);

// For `uninstall`. It does nothing while a container uses NAT, which may be another shim's.
void removeNat(const std::string& root);

}  // namespace cctl::shim

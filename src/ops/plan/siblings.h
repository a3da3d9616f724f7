// Decides which version `apply` gives a process of an application.
#pragma once

#include "model/config/inventory.h"
#include "ops/state/records.h"

namespace cctl::ops {

// Whether the service has left the inventory, and was a process of this application. Only for the
// record of a build before 0.5.0 does this go by the name.
bool wasProcessOf(const Inventory& inventory, const ServiceName& application,
                  const ServiceName& service, const Desired& desired);

// The deployed process whose version this one takes, because it is new, or because their common
// rollout was interrupted during its commit.
std::optional<ServiceName> findLeadingSibling(const Inventory& inventory,
                                              const std::map<ServiceName, Desired>& all,
                                              const ServiceName& process);

}  // namespace cctl::ops

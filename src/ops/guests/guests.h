// Who owns data, and what follows for the services that share it. Pure.
//
// 1. A data directory has one *owner*: a stateful instance. The register `data/S` names its host.
//    Only the owner is backed up, restored and moved.
// 2. A *guest* names a service with `data_of`. It uses the directory and the host of instance 0.
// 3. A command stops the guests before it changes or copies the data, and starts them afterwards
//    (data_change.h has the order). The owner's host also keeps them down meanwhile
//    (shim/supervise/guests).
// 4. A guest that is placed apart from its owner is drift, which the reconciler repairs.
// 5. Any other service that mounts the directory by its path cannot follow, so it blocks a move.
//
// data/data_loss.h has the rules for the data itself.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "model/config/dependency_graph.h"
#include "model/place/placement.h"
#include "ops/state/records.h"

namespace cctl::ops {

// All instances of a guest, on the host of its owner. They keep the indexes of `before`.
[[nodiscard]] Result<Placement> placeGuest(const Manifest& guest, const Placement& before,
                                           const Placement& owner);

std::vector<ServiceName> guestsOf(const std::map<ServiceName, Desired>& all,
                                  const ServiceName& owner);

// The lines that take the place of a service's mounts of the data of `owner`. Empty if it has none.
std::string linesInPlaceOfMounts(const Manifest& manifest, const InstanceId& owner,
                                 const std::string& root);

}  // namespace cctl::ops

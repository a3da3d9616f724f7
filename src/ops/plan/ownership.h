// Decides which host has the data of a stateful instance that is placed anew.
#pragma once

#include <optional>
#include <set>

#include "base/clock.h"
#include "ops/core/snapshot.h"
#include "ops/state/data_owners.h"
#include "protocol/data_copy.h"

namespace cctl::ops {

struct DataCopies {
  std::optional<DataOwner> recorded{};
  std::map<HostName, WallTime> written{};  // the hosts with a copy, and its last change
  std::set<HostName> unreachable{};
  bool may_have_data = false;  // an older clusterctl has retired the service
};

// nullopt: it has no data. kRefused if the owner cannot be reached, or is not certain.
[[nodiscard]] Result<std::optional<HostName>> findDataOwner(const InstanceId& id,
                                                            const DataCopies& copies);

// Why the data that the instance has had on that host is not there; empty if it is, or if it had
// none. `found` is the host's answer.
std::string whyDataIsAbsent(const Snapshot& snapshot, const DataOwners& owners, const Placed& where,
                            const protocol::DataInfo& found);

// With `place.hosts`, a host that gets an instance again gets the one whose data it owns. Returns
// `before` with those instances.
Placement withReturningInstances(Placement before, const Placement& placed,
                                 const DataOwners& owners);

// Those of `placement` whose instance `other` does not have.
Placement instancesNotIn(Placement placement, const Placement& other);

}  // namespace cctl::ops

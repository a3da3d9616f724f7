// Where the instances of a service are, and what its `place` asks for. rules.h chooses the hosts.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "model/config/inventory.h"
#include "model/config/manifest.h"

namespace cctl {

struct Placed {
  InstanceId instance;
  HostName host;
  friend auto operator<=>(const Placed&, const Placed&) = default;
};

// Of one service, sorted by index.
using Placement = std::vector<Placed>;
using Placements = std::map<ServiceName, Placement>;

struct Move {
  InstanceId id;
  HostName from;
  HostName to;
  friend bool operator==(const Move&, const Move&) = default;
};

// Empty if the host does not have that label.
std::string labelOf(const Inventory& inventory, const HostName& host, const std::string& label);

// The value of a service's `spread` label on each host of a placement. Empty without that key.
using SpreadValues = std::map<HostName, std::string>;
SpreadValues spreadValuesOf(const Inventory& inventory, const Manifest& manifest,
                            const Placement& placement);

// The hosts that a service may run on, in their order.
std::vector<HostName> eligibleHosts(const Inventory& inventory, const Manifest& manifest);

// How many instances the manifest asks for. Their indexes may have gaps: see placeAll().
int instanceCount(const Inventory& inventory, const Manifest& manifest);

// One line for each two instances on one host that ask for the same fixed port.
std::vector<std::string> checkFixedPorts(const Inventory& inventory,
                                         const std::vector<Placed>& placed);

}  // namespace cctl

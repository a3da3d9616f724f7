// Which instance runs on which host. Pure and deterministic.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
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

// What the hosts carry beside one service.
struct HostLoad {
  std::map<HostName, int> instances{};
  std::map<HostName, uint64_t> reserved{};  // the sum of `limits.memory`, in bytes
  std::map<HostName, uint64_t> memory{};    // in all, of the hosts for which it is known

  // The sum of the limits with `count` instances of the service.
  uint64_t reservedWith(const HostName& host, const Manifest& manifest, int count) const;
  // Whether that sum is known to fit. A service without a limit fits anywhere.
  bool fits(const HostName& host, const Manifest& manifest, int count) const;
};

// Empty if the host does not have that label.
std::string labelOf(const Inventory& inventory, const HostName& host, const std::string& label);

// The hosts that a service may run on, in their order.
std::vector<HostName> eligibleHosts(const Inventory& inventory, const Manifest& manifest);

// How many instances the manifest asks for. Their numbers may have gaps: see placeInstances().
int instanceCount(const Inventory& inventory, const Manifest& manifest);

// An instance stays where `previous` has it, whatever its index, while that host is still eligible
// and has room; of more than the count the highest are dropped. New ones get the lowest free index.
// They go where their memory fits, then where the spread label (else the service) has the fewest
// instances, then to the host with the fewest of all of `load`, then by inventory order. Instances
// of `hosts:` follow the order of the list. Hosts that are `closed` (drained) keep what they have
// and get nothing new. kBadInput when the hosts cannot hold them.
[[nodiscard]] Result<Placement> placeInstances(const Inventory& inventory, const Manifest& manifest,
                                               const Placement& previous = {},
                                               const HostLoad& load = {},
                                               const std::set<HostName>& closed = {});

// New hosts for the `lost` instances of a service with a `count`, in their order. It ends early if
// no host is left. With a fixed port, a host takes only one instance.
Placement placeReplacements(const Inventory& inventory, const Manifest& manifest,
                            const Placement& staying, const Placement& lost,
                            const HostLoad& load, const std::set<HostName>& closed);

// How full the host is for one more instance of the service, given where the others are: of the
// spread label's value, then on the host itself. Less is better.
std::pair<int, int> crowdedness(const Inventory& inventory, const Manifest& manifest,
                                const Placement& others, const HostName& host);

// Two instances on one host that ask for the same fixed port: one line each; empty when none do.
std::vector<std::string> checkFixedPorts(const Inventory& inventory,
                                         const std::vector<Placed>& placed);

}  // namespace cctl

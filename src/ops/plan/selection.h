// Selects the instances of a start, stop, restart, reload or signal. A real run and its dry run use
// the same selection.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "ops/core/snapshot.h"

namespace cctl::ops {

struct Selector {
  std::vector<Target> targets;  // empty: every service
  std::optional<HostName> host;
  bool skips_stopped = false;  // a restart does not start what an operator stopped

  bool mentions(const ServiceName& service) const;
  bool covers(const Placed& placed) const;
};

struct Selection {
  std::vector<Placed> placed;    // to act on
  std::vector<InstanceId> held;  // skipped, because an operator stopped them
  std::vector<Placed> homeless;  // skipped, because their host has left the inventory
  // Stateful instances and jobs that several hosts have after an interrupted move. Only the
  // registry knows which copy counts.
  std::set<InstanceId> ambiguous;

  bool empty() const { return placed.empty() && held.empty(); }
};

// By the desired state in the registry.
Selection selectPlaced(const Selector& selector, const Inventory& inventory,
                       const ServiceName& service, const Desired& desired);

// By the hosts' reports alone, for `--without-quorum`.
Selection selectReported(const Selector& selector,
                         const std::map<HostName, std::vector<protocol::InstanceStatus>>& reports);

}  // namespace cctl::ops

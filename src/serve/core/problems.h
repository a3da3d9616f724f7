// The problems that a cluster has now, as opposed to the events that led to them.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "serve/core/cluster_summary.h"

namespace cctl::serve {

struct ClusterProblem {
  // "no-quorum", "no-leader", "brake", "failover-paused", "inventory", "host", "disk",
  // "service-down", "instance" or "difference".
  std::string kind;
  bool critical = false;
  std::string text;
  std::string host{};
  std::string service{};
  std::optional<int> index{};
  std::optional<WallTime> since{};

  std::string id() const;  // the same for as long as the problem lasts
};

// Critical ones first; otherwise the cluster's, then those of hosts, services and instances. The
// instances of a host that is not up are covered by the problem of that host.
std::vector<ClusterProblem> currentProblems(const ClusterSummary& summary);

}  // namespace cctl::serve

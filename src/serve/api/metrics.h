// The cluster in the Prometheus text exposition format.
#pragma once

#include <map>
#include <string>

#include "protocol/traffic.h"
#include "protocol/watch.h"
#include "serve/core/capacity.h"
#include "serve/core/cluster_summary.h"

namespace cctl::serve {

struct HostMetrics {
  protocol::UsageReply usage;
  std::vector<protocol::LinkStatus> links{};
  protocol::TrafficReply traffic{};
};

// What its deployed instances take of its quota, in bytes.
uint64_t usedMemoryOfTeam(const ClusterSnapshot& cluster, const Team& team);

// `hosts` has those that answered.
std::string metricsText(const ClusterSummary& summary, const Capacity& capacity,
                        const std::map<HostName, HostMetrics>& hosts);

}  // namespace cctl::serve

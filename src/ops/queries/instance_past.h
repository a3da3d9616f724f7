// Which hosts had an instance in a period. Searches of logs, crashes and charts all ask here.
//
// The registry knows only where an instance is now. Each host remembers the instances that it has
// had, so the answer also covers a failover that no history names.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "model/place/placement.h"
#include "protocol/records.h"

namespace cctl::ops {

struct InstanceStay {
  Placed where;
  bool has_log = false;   // with lines from that period
  bool can_mask = false;  // the host still knows the secrets that the log may contain
};

// What to ask the hosts. Without a target, it is about all instances.
protocol::LogListRequest requestForPastOf(const std::optional<Target>& target);

// Pure. The stays that have lasted until `since` or later, including the present ones.
std::vector<InstanceStay> staysSince(WallTime since, const std::optional<Target>& target,
                                     const std::map<HostName, protocol::LogListReply>& replies);

}  // namespace cctl::ops

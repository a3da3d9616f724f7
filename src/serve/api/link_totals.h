// The connections of each link, summed over hosts.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "model/core/names.h"
#include "protocol/links.h"

namespace cctl::serve {

struct LinkTotal {
  std::string service;
  std::string name;
  std::string target;
  std::set<HostName> hosts{};
  int64_t open = 0;
  int64_t waiting = 0;
  uint64_t failed = 0;
  std::vector<std::string> problems{};  // "HOST: why"
};

// Sorted by service, name and target. During a rollout, one host may have a link on two ports.
std::vector<LinkTotal> totalLinks(
    const std::map<HostName, std::vector<protocol::LinkStatus>>& by_host);

}  // namespace cctl::serve

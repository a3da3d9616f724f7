// What is done about unreachable hosts, by a master or by the operator.
#pragma once

#include <optional>

#include "model/config/inventory.h"
#include "ops/state/records.h"
#include "ops/state/supervision.h"

namespace cctl::ops {

struct Outage {
  HostName host;
  std::optional<DownMark> mark;    // the leader's verdict, if there is one
  std::vector<std::string> notes;  // one per service: what happened, will happen or is to be done
};

// Pure. Hosts without a verdict and without instances are left out.
std::vector<Outage> describeOutages(const Inventory& inventory, const Supervision& supervision,
                                    const std::map<ServiceName, Desired>& services,
                                    const std::set<HostName>& unreachable);

}  // namespace cctl::ops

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

struct HostLoss {
  HostName host;
  bool is_certain = false;       // a leader has found it to be down
  bool moves_by_itself = false;  // a leader is there, and failover is neither paused nor braked
  const FailoverObstacle* failure =
      nullptr;  // of the service's failover off that host, if it has failed
};
// What has happened to a service on that host, will happen or is to be done; empty if nothing.
std::string outageNote(const Inventory& inventory, const ServiceName& service,
                       const Manifest* manifest, const Desired& desired, const HostLoss& loss);

// Pure. Hosts without a verdict and without instances are left out.
std::vector<Outage> describeOutages(const Inventory& inventory, const Supervision& supervision,
                                    const std::map<ServiceName, Desired>& services,
                                    const std::set<HostName>& unreachable);

}  // namespace cctl::ops

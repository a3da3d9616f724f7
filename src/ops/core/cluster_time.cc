#include "ops/core/cluster_time.h"

namespace cctl::ops {

WallTime clusterTime(Operation& operation) {
  const Inventory& inventory = operation.inventory();
  const std::vector<HostName>& hosts =
      inventory.registry_hosts.empty() ? inventory.host_order : inventory.registry_hosts;
  const bool is_in_master = static_cast<bool>(operation.on_locked);
  if (is_in_master || hosts.empty()) return operation.runtime().wall();
  operation.fleet.begin(hosts, Need::kShim);
  const Result<HostConnection*> host = operation.fleet.await(operation.fleet.awaitFirst(hosts));
  const bool has_clock = host && !(*host)->bare;
  return operation.runtime().wall() + (has_clock ? (*host)->ahead : WallTime::duration(0));
}

}  // namespace cctl::ops

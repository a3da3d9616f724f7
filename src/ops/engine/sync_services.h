// Reconciles all services, for `sync` and for the end of every changing command.
#pragma once

#include "ops/core/observe.h"
#include "ops/engine/reconcile.h"
#include "ops/engine/transaction.h"

namespace cctl::ops {

struct ServicesSynced {
  std::vector<std::string> changed;     // endpoints whose state was committed: "web/0 unhealthy"
  std::vector<std::string> reconciled;  // "web/0 runs, and the registry had it as stopped"
  std::vector<ServiceName> taken_over;  // whose lock was stale
  std::map<ServiceName, std::string>
      unfinished;  // rollouts that wait for an operator: "2.0.0 by alice@ws1"
  std::map<ServiceName, std::string> advice;     // on each of those
  std::map<ServiceName, std::string> to_settle;  // of a dry run: rollouts that it would recover
  std::vector<InstanceId> dependants;            // whose configs had older endpoints of others
  Propagation propagation;
};

enum class Extent {
  kCommand,  // health, endpoints, and whatever interrupted operations have left
  kSync,
  kDrySync,
};

// What a command may not repair is a warning. It drops `cluster.whole` if it changes anything.
[[nodiscard]] Result<void> reconcileServices(Operation& operation, ObservedCluster& cluster,
                                             Extent extent, ServicesSynced& synced,
                                             const Changed& changed = {});

// Returns what each host lacked of its alerts and views. The caller has made sure that its
// inventory is not outdated.
std::map<HostName, std::vector<std::string>> reconcileSettings(Operation& operation,
                                                               const std::vector<HostName>& hosts,
                                                               Extent extent);
// Reconfigures dependent services. `sync` also repairs staging and routes. Call it once the hosts
// have the endpoints. A command leaves the services that its change does not affect to the leader.
void reconcileDetails(Operation& operation, const std::vector<HostConnection*>& hosts,
                      Extent extent, ServicesSynced& synced, CommandSnapshot* snapshot,
                      const Changed& changed = {});

}  // namespace cctl::ops

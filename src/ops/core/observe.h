// Takes snapshots of services.
#pragma once

#include <map>
#include <vector>

#include "ops/core/command_snapshot.h"
#include "ops/core/operation.h"
#include "ops/core/probe.h"
#include "ops/core/snapshot.h"

namespace cctl::ops {

// Reads the registers and asks those of `hosts` that can be reached, or by default the hosts of the
// placed instances. The lock is not read.
[[nodiscard]] Result<Snapshot> observeService(
    Operation& operation, const ServiceName& service,
    const std::optional<std::vector<HostName>>& hosts = std::nullopt);
// The registers alone.
[[nodiscard]] inline Result<Snapshot> readService(Operation& operation,
                                                  const ServiceName& service) {
  return observeService(operation, service, std::vector<HostName>());
}
// Fails with the reason if the host is not part of the snapshot.
[[nodiscard]] Result<void> checkAnswered(Operation& operation, const Snapshot& snapshot,
                                         const HostName& host);

struct ObservedCluster {
  std::map<ServiceName, Snapshot> services;
  std::unique_ptr<CommandSnapshot> whole;  // with clusterRegisters()
};

// Every service that the registry knows, with its lock. Each host is asked once. Instances that
// are restarting get a few seconds to become ready, because their state stands until the next
// command.
[[nodiscard]] Result<ObservedCluster> observeCluster(Operation& operation,
                                                     const std::vector<HostConnection*>& hosts);

}  // namespace cctl::ops

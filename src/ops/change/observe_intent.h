// Turns a wanted rollout into an intent: its instances, hosts, failure policy and values.
#pragma once

#include "ops/change/seen.h"

namespace cctl::ops {

[[nodiscard]] Result<SecretValues> loadSecrets(Operation& operation, const WantedService& wanted);
[[nodiscard]] Result<SeenPlacement> observeIntent(Operation& operation, const WantedService& wanted,
                                                  const Placements& earlier);

// The intent to remove a service, for `retire` and `apply`. Connects to the hosts of its instances.
[[nodiscard]] Result<Intent> removalOf(Operation& operation, const ServiceName& service,
                                       const ChangeOptions& options);

// The connected hosts that are to have an instance.
inline std::vector<HostConnection*> targetHosts(Operation& operation, const Intent& intent) {
  return connectedOf(operation.fleet, hostsOf(intent.reachable()));
}

}  // namespace cctl::ops

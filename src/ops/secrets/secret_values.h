// The values of {{secret.NAME}}: read from their sources, and kept on hosts so that commands
// without access to a source can render the service too.
#pragma once

#include <set>
#include <string>

#include "model/place/placement.h"
#include "model/render/render.h"
#include "ops/core/operation.h"
#include "ops/core/probe.h"

namespace cctl::ops {

enum class SecretsFrom {
  kSources,  // deploy, plan and apply: they roll out the value of today
  kHosts,    // everything else: the deployed value, or the source's if no host has one
};

// The values that the service's templates need. A master takes all of them from hosts. kBadInput
// names a missing secret and its source. No host or register is asked if `values` has them all.
[[nodiscard]] Result<SecretValues> secretsFor(Operation& operation, const Inventory& inventory,
                                              const Manifest& manifest, SecretsFrom from,
                                              DeployHooks hooks, SecretValues values = {});

// Those of `needed` that the hosts with current values have.
[[nodiscard]] Result<SecretValues> currentStoredValues(Operation& operation,
                                                       const ServiceName& service,
                                                       const SecretSources& needed);

// The hosts that keep the values: those that run the service or may take it over, and the masters'.
std::set<HostName> secretKeepers(const Inventory& inventory, const SecretAccess& access,
                                 const Manifest& manifest, const Placement& placement);

// Returns the hosts that failed.
HostErrors removeSecretsFrom(Operation& operation, const ServiceName& service,
                             const std::vector<HostName>& hosts, const protocol::Caller& caller);
// Removes the values from all hosts. If a keeper is unreachable, the next call tries again.
[[nodiscard]] Result<void> removeSecrets(Operation& operation, const ServiceName& service,
                                         const protocol::Caller& caller);

}  // namespace cctl::ops

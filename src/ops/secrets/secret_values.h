// The values of {{secret.NAME}}, and of the variables that a service was deployed with.
//
// A secret has a *source* on the operator's machine, such as a file or a command. A few hosts, the
// *keepers*, store its deployed value. So a master, or a colleague without access to the source,
// can render the service too. The registry names the keepers, and holds no value.
//
// A value takes this path:
// 1. A deploy reads it from its source (secret_reader.h). A master never does.
// 2. The rollout *stages* it on the keepers, beside the working value (value_keepers.h).
// 3. The commit makes it the working value. After an undo, the earlier value still works.
// 4. Every other command, and failover, reads it back from a keeper (kept_values.h).
// 5. A host that is a keeper no longer loses it (former_keepers.h).
//
// A secret that differs by host has a key for each host (model/config/secret_source.h). A master's
// host keeps all of them, and another keeper only its own. A host without a value gets no instance.
//
// A colleague's newer value stays; change/rotated_secrets.h checks that.
#pragma once

#include <set>
#include <string>

#include "model/place/placement.h"
#include "model/render/render.h"
#include "ops/core/operation.h"
#include "ops/core/probe.h"

namespace cctl::ops {

enum class SecretsFrom {
  kSources,  // deploy, plan and apply, which roll out the source's current value
  kHosts,    // everything else: the deployed value, or the source's if no host has one
};

// The values that the service's templates need. A master takes all of them from hosts. kBadInput
// names a missing secret and its source. No host or register is asked if `values` has them all. A
// single host's missing value is omitted.
[[nodiscard]] Result<SecretValues> secretsFor(Operation& operation, const Inventory& inventory,
                                              const Manifest& manifest, SecretsFrom from,
                                              DeployHooks hooks, SecretValues values = {});

// The hosts of the service's place for which `values` lacks a secret, with the reason.
HostErrors hostsWithoutSecrets(const Operation& operation, const Inventory& inventory,
                               const Manifest& manifest, const SecretValues& values);
// The same for PlaceInput. It reads nothing unless a secret differs by host.
[[nodiscard]] Result<std::set<HostName>> findHostsWithoutSecrets(Operation& operation,
                                                                 const Inventory& inventory,
                                                                 const Manifest& manifest,
                                                                 SecretsFrom from);
bool hasSecretsOfHosts(const SecretSources& needed);

// The values of `needed`, from the hosts that keep the current ones. Secrets that none has are
// omitted.
[[nodiscard]] Result<SecretValues> currentStoredValues(Operation& operation,
                                                       const ServiceName& service,
                                                       const SecretSources& needed);

// The hosts on which a master may run.
std::set<HostName> masterKeepers(const Inventory& inventory, const SecretAccess& access);
// `hosts` in the order in which they are asked: those of masters know most.
std::vector<HostName> mastersFirst(const Operation& operation, const std::set<HostName>& hosts);
// The hosts that keep the values: those that run the service or may take it over, and the masters'.
std::set<HostName> secretKeepers(const Inventory& inventory, const SecretAccess& access,
                                 const Manifest& manifest, const Placement& placement);

}  // namespace cctl::ops

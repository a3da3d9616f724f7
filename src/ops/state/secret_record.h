// The register secrets/S: which hosts keep the current secret values of a service. It has no value,
// and nothing that is derived from one.
#pragma once

#include <optional>
#include <set>

#include "model/core/names.h"
#include "registry/register.h"

namespace cctl::ops {

// nullopt: no host was ever given a value.
[[nodiscard]] Result<std::optional<std::set<HostName>>> readSecretHosts(
    registry::Registers& registers, const ServiceName& service);

[[nodiscard]] Result<uint64_t> readSecretHostsRevision(registry::Registers& registers,
                                                       const ServiceName& service);

// nullopt deletes the register.
[[nodiscard]] Result<void> writeSecretHosts(registry::Registers& registers,
                                            const ServiceName& service,
                                            const std::optional<std::set<HostName>>& hosts);

}  // namespace cctl::ops

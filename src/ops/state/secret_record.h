// The register secrets/S: which hosts keep the current secret values of a service. It has no value,
// and nothing that is derived from one.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "model/core/names.h"
#include "registry/register.h"

namespace cctl::ops {

// Every host that may have a value is in exactly one of the three sets.
struct SecretRecord {
  // They have the current values. nullopt: no host was ever given one, or the service is retired.
  std::optional<std::set<HostName>> hosts{};
  // Keepers that may have earlier or staged values. nullopt in a record of 0.12.0 or older, for
  // which any host may have some.
  std::optional<std::set<HostName>> unlisted{};
  // They keep the service's values no longer, and have not confirmed their removal.
  std::set<HostName> former{};

  bool operator==(const SecretRecord&) const = default;
};

[[nodiscard]] Result<SecretRecord> readSecretRecord(registry::Registers& registers,
                                                    const ServiceName& service);
// Those of all services, also of retired ones. A damaged one is skipped.
[[nodiscard]] Result<std::map<ServiceName, SecretRecord>> readSecretRecords(
    registry::Registers& registers);
// SecretRecord::hosts
[[nodiscard]] Result<std::optional<std::set<HostName>>> readSecretHosts(
    registry::Registers& registers, const ServiceName& service);

[[nodiscard]] Result<uint64_t> readSecretHostsRevision(registry::Registers& registers,
                                                       const ServiceName& service);

// It needs the service's lock. A record without `hosts` and `former` deletes the register.
[[nodiscard]] Result<void> writeSecretRecord(registry::Registers& registers,
                                             const ServiceName& service,
                                             const SecretRecord& record);

}  // namespace cctl::ops

// Passes names between the platform and its teams, as an operator's `apply` finds them in
// cluster.yaml. It changes only the register `teams`, and so restarts nothing.
#pragma once

#include <string>
#include <vector>

#include "ops/core/operation.h"

namespace cctl::ops {

struct OwnerChange {
  ServiceName name{};
  std::string team{};  // empty: the platform takes it back
  std::string spec{};  // the digest of the deployed one, if any
  std::string text{};  // what passes over, for the operator and the audit
};

// kRefused if a team could not run a deployed spec that it is to get.
[[nodiscard]] Result<std::vector<OwnerChange>> findOwnerChanges(Operation& operation);
[[nodiscard]] Result<void> recordOwnerChanges(Operation& operation,
                                              const std::vector<OwnerChange>& changes);

// Whether a deployed service without a manifest is a team's, so that only `retire` removes it. It
// stays so after its team has left cluster.yaml.
[[nodiscard]] Result<bool> isKeptForTeam(Operation& operation, const ServiceName& service);

// Every local user can use the links on a host.
void warnOfSharedHosts(Operation& operation);

}  // namespace cctl::ops

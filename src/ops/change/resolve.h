// The first stage: from a request to what is wanted. Only this stage knows the command, the
// checkout and the sources of releases. Rollbacks and moves resolve in their modules of
// ops/commands.
#pragma once

#include "ops/change/resolve_release.h"
#include "ops/checkout/job_checkout.h"

namespace cctl::ops {

struct DeployRequest : RolloutOptions {
  ServiceName service{};  // or application
  Version version{};
  ReleaseSources sources{};
  JobCheckout job{};               // in a master
  bool interrupts = false;         // a rollback ends the running rollout
  bool spares_apply = false;       // but not that of an `apply`
  bool refuses_privilege = false;  // that a rollback would bring back; set for most tokens
};
// It contacts no host if the local store has the release.
[[nodiscard]] Result<Wanted> resolve(Operation& operation, const DeployRequest& request);

struct ApplyRequest : ChangeOptions {
  std::optional<ServiceName> service{};       // nullopt: all of the inventory, and what has left it
  std::map<ServiceName, Version> versions{};  // of `--set`, by service, process or application
  ReleaseSources sources{};
  Placements approved{};          // of a saved plan
  bool asks_at_terminal = false;  // a person confirms what it would lose
};
// Before the registry is read, because fetching may take long. By process.
using NamedReleases = std::map<ServiceName, ReleaseSource>;
[[nodiscard]] Result<NamedReleases> resolveNamedReleases(Operation& operation,
                                                         const ApplyRequest& request);
// The other services keep their deployed versions, and get only the digests of those releases.
[[nodiscard]] Result<Wanted> resolve(Operation& operation, const ApplyRequest& request,
                                     const NamedReleases& named);

// A rollout of the service as the operation's inventory has it. In a master, that has its pins.
WantedService wantedFromInventory(const Operation& operation, const ServiceName& service,
                                  std::string action, const RolloutOptions& options);

}  // namespace cctl::ops

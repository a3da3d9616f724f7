// Carries out one group of services, in one transaction.
#pragma once

#include "ops/artifacts/standby_copies.h"
#include "ops/change/origin.h"
#include "ops/change/outcome.h"
#include "ops/engine/evidence.h"
#include "ops/engine/transaction.h"

namespace cctl::ops {

struct GroupRun {
  Operation& operation;  // reports to `timeline`
  const Timeline& timeline;
  Wanted wanted;
  // Called under the locks, with the services that now run as the checkout says.
  std::function<void(const std::set<ServiceName>&, Operation& observer)> on_commit;

  std::set<ServiceName> later{};  // the services that the following groups roll out

  DeployOutcomes outcomes{};
  std::set<ServiceName> awaited_owners{};  // whose guests in `later` it may have left stopped
  bool has_acted = false;                  // it has passed all checks
  std::map<ServiceName, std::vector<HostConnection*>> staged{};  // the hosts that have each release
  std::map<ServiceName, SpecEdit> edits{};
  StandbyCopies standbys{};
};

// After an error of either, no instance was changed. What goes wrong later is in the outcomes.

// Pushes the releases without a lock, and then rolls them out under the services' locks.
[[nodiscard]] Result<Changed> pushThenLock(GroupRun& run);
// Removes the group's only service, which has left the inventory.
[[nodiscard]] Result<Changed> removeService(GroupRun& run);

}  // namespace cctl::ops

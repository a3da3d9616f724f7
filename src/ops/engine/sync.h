// Brings everything that a change may have left behind up to date: for a person, for cron.
#pragma once

#include <vector>

#include "ops/checkout/checkout.h"
#include "ops/engine/sync_services.h"
#include "ops/engine/transaction.h"
#include "registry/quorum_registers.h"

namespace cctl::ops {

struct SyncOutcome : ServicesSynced {
  // Who keeps the registry from now on, where a change of members had been begun and was finished.
  std::vector<std::string> members;
  size_t settled = 0;                 // registers whose half-done write was finished
  std::map<HostName, size_t> behind;  // services whose names a host lacked, and has now
  std::map<HostName, std::vector<std::string>> settings;  // "alerts", "views" that a host lacked
  std::map<HostName, std::vector<std::string>> views;     // that a host cannot write, and why
  bool unsent = false;  // the inventory has not taken effect; a warning says why
};

// Finishes writes that were accepted and not committed, and a change of members that was begun;
// takes over the locks of operations that did not end, and settles what they left;
// commits what the shims say of the health of what is published; tells every host the names, hooks
// and views. Errors: kNoQuorum, kCancelled. Hosts that cannot be reached are data. A dry run looks,
// and says what of this it would do.
[[nodiscard]] Result<SyncOutcome> syncAll(Operation& operation,
                                          registry::QuorumRegisters& registers, bool dry_run);

// The part of syncAll() that is about services and hosts. It adds to `outcome`.
[[nodiscard]] Result<SyncOutcome> syncServices(Operation& operation, bool dry_run,
                                               SyncOutcome outcome = {});

// After a transaction: the reconciler runs over all services, and every host gets the endpoints and
// settings that it lacks. `sent`, if any, takes effect before the settings. It never fails the
// command: what went wrong is a warning.
Propagation syncAfterChange(Operation& operation, const Changed& changed, CheckoutUse use,
                            const std::optional<Sent>& sent = {});

}  // namespace cctl::ops

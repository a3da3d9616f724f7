// Moves a service's clients: writes its endpoints, pushes them to the hosts, and has dependent
// services reconfigured, in that order.
#pragma once

#include "model/plan/plan.h"
#include "ops/engine/effects.h"

namespace cctl::ops {

// Why dependent services are reconfigured.
enum class Why {
  kProposed,   // a change that is rolled back if a dependent service fails with it
  kChanged,    // a change that stays
  kRestored,   // the earlier endpoints are back
  kLookedFor,  // no change: catching up on one that an earlier command did not finish
};

// Reconfigures the services that depend on one. It fails only to veto a kProposed change.
using DependentHook = Result<void> (*)(Operation&, const ServiceName&, Why, const CancelToken*);

class Publisher {
 public:
  using Selector = std::function<bool(const Endpoint&)>;

  Publisher(const Effects& effects, DependentHook hook) : effects_(effects), hook_(hook) {}

  [[nodiscard]] Result<void> change(const std::function<void(std::vector<Endpoint>&)>& edit,
                                    Why why);
  // Replaces the entries of the same instances. Does nothing for an empty list.
  [[nodiscard]] Result<void> publish(const std::vector<Endpoint>& endpoints, Why why);
  // The two halves of change(). write() returns the previous endpoints, so that hosts that have
  // them get only the difference.
  [[nodiscard]] Result<ServiceEndpoints> write(
      const std::function<void(std::vector<Endpoint>&)>& edit);
  // Writes only over `changed.revision`. False if another writer was faster.
  [[nodiscard]] Result<bool> swap(const ServiceEndpoints& changed) {
    return effects_.swapEndpoints(changed);
  }
  // Deletes the endpoints and the desired state of a service that is gone.
  [[nodiscard]] Result<void> deleteRecords() { return effects_.deleteRecords(); }
  [[nodiscard]] Result<void> announce(Why why, const ServiceEndpoints* before = nullptr);
  // Withdraws, waits for proxies (a stale one is a warning), and drains connections.
  [[nodiscard]] Result<void> withdrawAndDrain(const Selector& leaves, const Upgrade& upgrade);

 private:
  Effects effects_;
  DependentHook hook_;
};

// An interrupt that came earlier is being served by a rollback, which must include the dependents.
const CancelToken* interruptFromNow(const Operation& operation);

}  // namespace cctl::ops

// What the steps of one plan share. It is all constant; only `effects` acts.
#pragma once

#include <functional>

#include "ops/engine/effects.h"
#include "ops/engine/one_off.h"
#include "ops/plan/progress.h"

namespace cctl::ops {

struct Execution {
  Execution(Operation& op, Lease& held, RunSetting what, Limits tolerated)
      : operation(op),
        effects(op, held),
        lease(&held),
        setting(std::move(what)),
        limits(std::move(tolerated)) {}
  // For `--without-quorum`: no lock, and no access to the registry.
  Execution(Operation& op, RunSetting what)
      : operation(op),
        effects(op, what.manifest->service, Unfenced::kWithoutQuorum),
        setting(std::move(what)),
        limits(bestEffort()) {}

  const Manifest& manifest() const { return *setting.manifest; }
  const ServiceName& service() const { return effects.service(); }

  Operation& operation;
  const Effects effects;
  Lease* const lease = nullptr;
  const RunSetting setting;  // new generations are rendered from it
  const Limits limits;
  // Called before anything is undone, while the failed instances can still be inspected.
  std::function<void(const Progress&, const Error&)> before_undo{};
  // If set, a moved instance is only written to the registry, and this pushes it.
  std::function<void()> push_moved{};
};

// For steps that render nothing: a service may have left the inventory.
inline Manifest manifestOrStandIn(const Inventory& inventory, const ServiceName& service) {
  if (const Manifest* manifest = inventory.findService(service)) return *manifest;
  Manifest stand_in;
  stand_in.service = service;
  stand_in.upgrade.drain = kLeastDrain;
  return stand_in;
}

}  // namespace cctl::ops

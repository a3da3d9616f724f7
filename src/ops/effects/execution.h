// What the steps of one plan share. It is all constant; only `effects` acts.
#pragma once

#include <functional>

#include "ops/effects/effects.h"
#include "ops/plan/progress.h"

namespace cctl::ops {

struct Execution {
  Execution(Operation& op, Lease& held, RunSetting what, Limits tolerated)
      : operation(op),
        effects(op, held),
        lease(&held),
        setting(std::move(what)),
        limits(std::move(tolerated)) {}
  Execution(Operation& op, Unfenced reason, RunSetting what)
      : operation(op),
        effects(op, what.manifest->service, reason),
        setting(std::move(what)),
        limits(bestEffort()) {}

  const Manifest& manifest() const { return *setting.manifest; }
  const ServiceName& service() const { return effects.service(); }

  Operation& operation;
  const Effects effects;
  Lease* const lease = nullptr;
  const RunSetting setting;  // the source of the new generations' renderings
  const Limits limits;
  // Called before anything is undone, while the failed instances can still be inspected.
  std::function<void(const Progress&, const Error&)> before_undo{};
  // If set, the steps write a moved instance only to the registry, and call this to push its
  // endpoints.
  std::function<void()> push_moved{};
};

}  // namespace cctl::ops

// What the steps of one plan share. It is all constant; only `effects` acts.
#pragma once

#include <functional>

#include "ops/core/lost_runs.h"
#include "ops/effects/effects.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

struct Execution {
  Execution(Operation& op, Lease& held, RunSetting what, PlanKind kind = PlanKind::kBestEffort,
            std::vector<HostName> unreachable = {})
      : operation(op),
        effects(op, held),
        lease(&held),
        setting(std::move(what)),
        policy(policyOf(kind)),
        skipped(std::move(unreachable)) {}
  Execution(Operation& op, Lease& held, const Intent& intent)
      : operation(op),
        effects(op, held),
        lease(&held),
        setting(intent.setting),
        policy(intent.policy()),
        skipped(intent.skipped) {}
  // The same run with a copy of its operation, or with another setting.
  Execution(const Execution& run, Operation& op, RunSetting what)
      : operation(op),
        effects(op, *run.lease),
        lease(run.lease),
        setting(std::move(what)),
        policy(run.policy),
        skipped(run.skipped),
        last_job_reports(run.last_job_reports) {}
  Execution(Operation& op, Unfenced reason, RunSetting what)
      : operation(op),
        effects(op, what.manifest->service, reason),
        setting(std::move(what)),
        policy(policyOf(PlanKind::kBestEffort)) {}

  const Manifest& manifest() const { return *setting.manifest; }
  const ServiceName& service() const { return effects.service(); }

  Operation& operation;
  const Effects effects;
  Lease* const lease = nullptr;
  const RunSetting setting;  // the source of the new generations' renderings
  const FailurePolicy policy;
  const std::vector<HostName> skipped{};         // unreachable from the start
  const JobReports* last_job_reports = nullptr;  // set only in a failover
  // Called before anything is undone, while the failed instances can still be inspected.
  std::function<void(const Progress&, const Error&)> before_undo{};
  // If set, the steps write a moved instance only to the registry, and call this to push its
  // endpoints.
  std::function<void()> push_moved{};
  bool defers_dependents = false;  // the caller gives them the new endpoints
};

}  // namespace cctl::ops

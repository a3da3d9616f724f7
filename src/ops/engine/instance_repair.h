// Brings instances to their recorded targets on the hosts where they are placed, and stages those
// targets on other hosts. All of this needs the service's lock, except findUnstaged().
#pragma once

#include "ops/effects/effects.h"
#include "ops/plan/drift.h"

namespace cctl::ops {

// Those of `candidates` that may take over instances, and lack the release, the spec or the values.
[[nodiscard]] Result<std::set<HostName>> findUnstaged(Operation& operation,
                                                      const Snapshot& snapshot,
                                                      const Manifest& manifest,
                                                      std::vector<HostName> candidates);
// Sends the release and the spec to those hosts that lack them.
std::vector<Result<void>> stageOn(Operation& operation, const RunSetting& setting,
                                  const std::vector<HostName>& hosts);
std::vector<Result<void>> stageEach(const Effects& effects, const Snapshot& snapshot,
                                    const std::vector<Drift>& differences);

// The repair of missing and outdated instances, one at a time.
std::vector<Result<void>> rollEach(Operation& operation, Lease& lease, const Snapshot& snapshot,
                                   const std::vector<Drift>& differences);
// Starts the instances that needsRenewal() names. If one that an operator had stopped fails, it
// stays stopped, so that no boot starts its previous generation.
[[nodiscard]] Result<PlanOutcome> startRenewed(Operation& operation, Lease& lease,
                                               const Desired& desired, const Placement& instances,
                                               bool without_data = false);

}  // namespace cctl::ops

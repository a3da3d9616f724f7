// What a rollout must know about the services that share data with its own.
#pragma once

#include "ops/change/seen.h"
#include "ops/change/wanted.h"
#include "ops/data/file_survey.h"

namespace cctl::ops {

// Whether a guest's owner has no data yet, so that the guest is placed but not started. `known`
// has the plans of the services before it.
[[nodiscard]] Result<bool> awaitsOwner(Operation& operation, const Seen& known,
                                       const Planned& guest);

// Finds the services that share data with this one. `scope` has all services that the command rolls
// out or removes.
[[nodiscard]] Result<SeenSharing> observeSharing(Operation& operation, FileSurvey& survey,
                                                 const WantedService& wanted,
                                                 const Planned& planned,
                                                 const std::set<ServiceName>& scope);

}  // namespace cctl::ops

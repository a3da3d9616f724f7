// `keep_releases`: removes a service's old releases, specs and automatic builds after a deploy.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "ops/artifacts/host_releases.h"
#include "ops/effects/effects.h"

namespace cctl::ops {

// Pure. The versions that are never pruned: the deployed one, that of an open rollout, and the
// newest good and stored ones. `local` has the store's versions, oldest first.
std::set<std::string> versionsToKeep(const Desired& desired, const std::vector<std::string>& local,
                                     size_t keep);

// Pure. The digests of the specs that run, that are rolling out, or that a rollback may need.
std::vector<std::string> specsToKeep(const Desired& desired);

// Prunes the hosts that the command has contacted. It only warns of a failure. A change that names
// no version adds only a spec, and removes only specs.
void pruneAfterDeploy(const Effects& effects, bool names_version);

}  // namespace cctl::ops

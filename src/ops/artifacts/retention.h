// `keep_releases`: removes a service's old releases, specs and automatic builds after a deploy.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "ops/artifacts/host_releases.h"
#include "ops/effects/effects.h"

namespace cctl::ops {

// Pure. What `release prune` keeps, and all that has arrived after the deployed release, because a
// pipeline may be about to deploy it. `hosted` is in the order of arrival.
std::set<std::string> versionsToRetain(const Desired& desired,
                                       const std::vector<HostedRelease>& hosted, size_t keep);

// Prunes the hosts that the command has contacted. It only warns of a failure. A change that names
// no version adds only a spec, and removes only specs.
void pruneAfterDeploy(const Effects& effects, bool names_version);

}  // namespace cctl::ops

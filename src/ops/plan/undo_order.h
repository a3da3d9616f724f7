// The order of an undo that must keep a service serving. Pure.
#pragma once

#include "ops/plan/progress.h"

namespace cctl::ops {

// The instances whose new generation this wave of an undo withdraws before the old one serves.
std::vector<InstanceId> takenDownByUndo(const Wave& wave, const Progress& progress);

// How many other instances must serve meanwhile. None must if the service was down before the
// plan, or if the new release fails the requests of visitors.
size_t keptByUndo(const Wave& wave, const Progress& progress);

// The started instances that an undo must leave alone if they serve: those that were down before,
// and all in an outage. None if the new release fails the requests of visitors.
std::set<InstanceId> findRepaired(const Progress& progress);

// The result of planUndo(), in which the instances that are not `serving` come first.
Plan undoBrokenFirst(const Plan& undo, const std::set<InstanceId>& serving);

}  // namespace cctl::ops

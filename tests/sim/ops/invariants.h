// The properties that operations must keep. Each function returns the violations that it finds.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "sim/ops/world.h"

namespace cctl::opsim {

using Violations = std::vector<std::string>;

// No published instance is stopped on purpose. The exception is a restart of the only one that
// serves, because its clients have nowhere else to go.
Violations checkNotPublished(const World& world, const std::string& host, const EndedProcess& ended,
                             bool restarted);

// At most `most` of the service's instances are down, not counting those on `excused` hosts.
Violations checkAvailability(const World& world, const std::string& service, size_t most,
                             const std::set<std::string>& excused);

// A command ends no process that works unless `least` others of the service do. This reads only the
// fake processes: neither endpoints nor what the hosts report.
Violations checkOthersWork(const World& world, const std::string& ended_on,
                           const EndedProcess& ended, size_t least);

// No process runs on a replaced copy of shared data: one that a restore or an import has set aside,
// or one whose owner runs on another host. Guests have stopped before their owner stops for a
// change of its data, and none runs a version that a restore has replaced.
Violations checkDataIsCurrent(const World& world);

// Every endpoint that is published as ready on a powered host answers.
Violations checkEndpointsAnswer(const World& world);

// Nothing is left to do: no locks, no unfinished rollouts and no orphans; exactly the desired
// instances run and are published; all hosts and dependent services have the current endpoints.
Violations checkConverged(const World& world);

}  // namespace cctl::opsim

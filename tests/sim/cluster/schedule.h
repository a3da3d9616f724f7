// Random schedules of faults and commands: making, running and shrinking them.
#pragma once

#include <string>
#include <vector>

#include "sim/cluster/cluster.h"

namespace cctl::opsim {

// See events.h. The first event may be "with [installed-masters] [no-masters] [shop]".
using Schedule = std::vector<std::string>;

Schedule randomSchedule(uint64_t seed);
// Semicolons separate the events.
Schedule parseSchedule(const std::string& text);

struct Played {
  Violations violations;
  std::vector<std::string> trace;
};

// Plays the events, lets the cluster be stable for a minute, and checks it. Then it ends all
// faults, follows the advice, and checks again.
Played playSchedule(const Schedule& schedule, const Mutant& mutant = {});

// Drops events for as long as the schedule still has a violation of the same kind.
Schedule shrink(Schedule schedule, const std::string& violation);

std::string kindOf(const std::string& violation);

}  // namespace cctl::opsim

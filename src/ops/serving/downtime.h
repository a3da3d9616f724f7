// What the steps of a plan stop.
#pragma once

#include "model/plan/plan.h"

namespace cctl::ops {

// The services that a command would take down, each with the deployed ones that depend on it.
using Downtime = std::map<ServiceName, std::vector<ServiceName>>;

// The generations that a step ends. Generation 0 stands for all of an instance's.
std::vector<OldGeneration> endedBy(const Step& step);

}  // namespace cctl::ops

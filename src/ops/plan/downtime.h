// Whether a plan leaves a service without any running instance, for a moment or for good.
#pragma once

#include "model/plan/plan.h"

namespace cctl::ops {

// The services that a command would take down, each with the deployed ones that depend on it.
using Downtime = std::map<ServiceName, std::vector<ServiceName>>;

// False if nothing was ready before. `unobserved` are ready instances on hosts that were not asked.
bool hasDowntime(const std::vector<ObservedInstance>& observed, const Placement& unobserved,
                 const Plan& plan);

// Generation 0 stands for all of an instance's.
std::vector<OldGeneration> endedBy(const Step& step);

}  // namespace cctl::ops

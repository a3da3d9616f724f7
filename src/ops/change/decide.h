// The third stage. Pure.
#pragma once

#include "ops/change/proposal.h"
#include "ops/change/seen.h"

namespace cctl::ops {

// It decides as much as `seen` allows. A service without a plan there counts as having work.
Proposal decide(const Wanted& wanted, const Seen& seen);

// The proposal's groups. Under its locks, each must stay within its part of the proposal.
std::vector<Wanted> approvedGroups(const Wanted& wanted, const Proposal& proposal);

}  // namespace cctl::ops

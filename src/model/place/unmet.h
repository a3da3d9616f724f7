// Finds where a placement falls short of a written `spread` or `apart`.
#pragma once

#include <string>
#include <vector>

#include "model/place/rules.h"

namespace cctl {

struct UnmetRule {
  PlaceRule rule = PlaceRule::kApart;  // or kSpreadOverLabel
  std::string text{};     // "`spread` is unmet: zone a has 2 of its instances, and ..."
  Placement misplaced{};  // a move of any one of them could improve it
};

// `spread` is unmet if two values of its label differ by more than one instance. A value whose
// hosts are all drained or down does not count. `placement` has all instances of the service.
std::vector<UnmetRule> findUnmetRules(const PlaceInput& input, const Placement& placement);

// The open hosts on which the instance would meet that rule better, without harm to an earlier one.
// They may lack room.
std::vector<HostName> hostsThatMeet(const PlaceInput& input, const Placement& placement,
                                    PlaceRule rule, const Placed& misplaced);

}  // namespace cctl

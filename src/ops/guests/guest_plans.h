// What the plan of an owner means for its guests. Pure.
#pragma once

#include <optional>
#include <vector>

#include "ops/plan/intent.h"

namespace cctl::ops {

// Where the data is that the plan restores, moves or gives to another user. Nullopt if it does none
// of these. Only instance 0 can have guests.
std::optional<Placed> dataChangedBy(const Planned& planned);

// Plans the guests of `owner` among `plans` again, as they will be once they have stopped. They
// then only start, so no undo brings an old generation back before the owner's plan is undone too.
void planForStoppedGuests(const Placed& owner, std::vector<Planned>& plans);

}  // namespace cctl::ops

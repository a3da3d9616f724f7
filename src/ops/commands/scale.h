// `scale`: changes the number of instances, and nothing else. See ops/placement/scaling.h.
//
// Further instances get the deployed spec and values, as moved ones do. No hook runs, the other
// instances stay as they are, and a rollback does not undo it.
#pragma once

#include "ops/commands/moves.h"

namespace cctl::ops {

struct ScaleRequest : ChangeOptions {
  ServiceName service{};
  std::optional<int> count{};  // nullopt: that of the deployed manifest
};

struct ScaleOutcome : ChangeOutcome {
  int before = 0;
  int count = 0;
  int base = 0;  // the count of the deployed manifest
  Placement added{};
  Placement removed{};
  std::vector<InstanceId> held{};  // of those added: they stay stopped, like the others

  // Whether fewer instances were added than the count asks for.
  bool isShort() const { return before + std::ssize(added) < count; }
};

// An error means that nothing was changed. Additions that become ready stay, and those that fail
// are tried on other hosts, in at most three rounds.
[[nodiscard]] Result<ScaleOutcome> scale(Operation& operation, const ScaleRequest& request);

}  // namespace cctl::ops

// `rollback SERVICE [VERSION]`: back to what is known to have been good.
#pragma once

#include <optional>

#include "ops/commands/roll_out.h"

namespace cctl::ops {

struct RollbackOutcome {
  DeployOutcomes processes;  // of those that have something to return to; empty only with `done`
  Version version;
  bool differs = false;  // from what the inventory says today: the next deploy undoes it
  std::string change;    // the ID of the one that it undoes, if it is known
  std::vector<std::string> settings;  // the names of those that change
  std::vector<std::string> kept;      // the names of newer settings and values that stay
  bool leaves_process = false;        // one that has never had that version keeps running
  std::string done;                   // why the named change needs no rollback any more
};

// As deploy(), of the spec that was recorded, rendered against today's endpoints; `place` and
// `upgrade` are those of what is deployed now. What the local store lacks is fetched from a host.
// `request.version` is not looked at. The processes of an application return together.
// With `change`, it undoes only that one, and is kRefused after a newer one. With neither
// `change` nor `version`, it is kRefused after a finished rollback.
[[nodiscard]] Result<RollbackOutcome> rollback(Operation& operation, const DeployRequest& request,
                                               const std::optional<Version>& version,
                                               const std::string& change = "");

}  // namespace cctl::ops

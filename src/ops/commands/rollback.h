// `rollback SERVICE [VERSION]`: back to what is known to have been good.
#pragma once

#include <optional>
#include <set>

#include "ops/commands/roll_out.h"

namespace cctl::ops {

// Pure. Without a version: the newest good spec that is not what is wanted now, nor runs the same
// (`same`, digests); while a roll-out has not come to its end, the newest good one. So rolling back
// twice comes back. With one: the newest good spec of that version. kNotFound, naming what there
// is.
[[nodiscard]] Result<GoodSpec> chooseGood(const ServiceName& service, const Desired& desired,
                                          const std::optional<Version>& version,
                                          const std::set<std::string>& same = {});

struct RollbackOutcome {
  DeployOutcomes processes;  // of those that have something to return to; never empty
  Version version;
  bool differs = false;  // from what the inventory says today: the next deploy undoes it
};

// As deploy(), of the spec that was recorded, rendered against today's endpoints; `place` and
// `upgrade` are those of what is deployed now. What the local store lacks is fetched from a host.
// `request.version` is not looked at. The processes of an application return together.
[[nodiscard]] Result<RollbackOutcome> rollback(Operation& operation, const DeployRequest& request,
                                               const std::optional<Version>& version);

}  // namespace cctl::ops

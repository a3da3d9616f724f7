// Lets a new volume take over the files that a running container has written under its path.
#pragma once

#include <string>

#include "ops/core/operation.h"
#include "ops/plan/intent.h"

namespace cctl::ops {

// Checks that a new volume can take over the container's files. kRefused if not all can be copied,
// or if a migration would run before that.
[[nodiscard]] Result<void> checkFirstVolumes(Operation& operation, const Planned& planned);

// Tells the hosts to keep those files when the plan stops their containers.
[[nodiscard]] Result<void> keepFilesForVolumes(Operation& operation, const Planned& planned);

// A host fills a volume when the instance starts there. kRefused if a hook would use the volume
// earlier, or if the instance changes its host. `files` names what the volume would lack.
[[nodiscard]] Result<void> checkVolumeIsFilledInTime(const Operation& operation,
                                                     const Planned& planned, const Placed& where,
                                                     const std::string& files);

}  // namespace cctl::ops

// Keeps a stateful instance from starting, or from being copied, without the data that it has had.
#pragma once

#include "ops/effects/effects.h"

namespace cctl::ops {

// kRefused if the plan needs data that is absent, or would put an empty volume in its place, unless
// the intent gives that data up. Warns of other volumes that it leaves. Returns the directories
// that their shims must then accept.
[[nodiscard]] Result<Placement> checkDataPresent(Operation& operation, const Planned& planned);
// Like checkDataPresent(), but under the lock. It also has the shims accept those directories.
[[nodiscard]] Result<void> requireData(const Effects& effects, const Planned& planned);

// kRefused if a one-off command would run without the instance's data, because its files would
// later be taken for that data. A reinstalled host cannot know that by itself.
[[nodiscard]] Result<void> checkDataPresent(Operation& operation, const Manifest& manifest,
                                            const Placed& where);

// After a failed start: if the instance has never been ready, names the files that it has left.
void warnOfHalfFilledData(Operation& operation, const Placed& where);

}  // namespace cctl::ops

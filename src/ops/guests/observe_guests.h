// Finds out whether the guests can follow their owner to another host. Changes nothing.
#pragma once

#include <set>

#include "model/place/placement.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// kRefused if a guest, as it is deployed, cannot run on the host of `owner`. Those in `except` get
// another spec from the same command, which checks that one.
[[nodiscard]] Result<void> checkGuestsFit(Operation& caller, const Placed& owner,
                                          const std::set<ServiceName>& except);

}  // namespace cctl::ops

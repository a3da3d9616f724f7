// Notices a change of user that comes from the image, and not from the manifest.
#pragma once

#include "ops/change/wanted.h"
#include "ops/core/operation.h"

namespace cctl::ops {

// Sets `has_other_image_user` in the compared generations of a container with volumes, and returns
// whether any has one. An image that cannot be read counts as unchanged.
bool markOtherImageUsers(Operation& operation, const WantedService& wanted, Snapshot& snapshot);

}  // namespace cctl::ops

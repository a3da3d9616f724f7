// A Compose service's `volumes`, `tmpfs`, `configs` and `secrets`.
#pragma once

#include "model/compose/keys.h"

namespace cctl::compose {

void readMounts(Keys& keys, const Reading& reading);

}  // namespace cctl::compose

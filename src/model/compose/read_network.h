// A Compose service's ports, names and dependencies.
#pragma once

#include "model/compose/keys.h"

namespace cctl::compose {

void readNetwork(Keys& keys, const Reading& reading);

}  // namespace cctl::compose

// One service of a Compose file.
#pragma once

#include "model/compose/keys.h"

namespace cctl::compose {

void readService(const Node& node, const Reading& reading);

}  // namespace cctl::compose

// Turns a generated manifest into what the YAML reader would give.
#pragma once

#include "base/json.h"
#include "model/core/node.h"

namespace cctl {

// Every node gets the place `where`.
Node nodeAt(const Location& where, const Json& json);

}  // namespace cctl

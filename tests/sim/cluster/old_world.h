// A cluster whose stored history is beyond each of its bounds. docs/internals/formats.md lists
// them.
#pragma once

#include "sim/ops/world.h"

namespace cctl::opsim {

// SETTING of `web` and `shop` before their last change.
inline constexpr char kLastOldSetting[] = "old0";

// It runs the same as deployedWorld(), from the same inventory.
const World& oldWorld(bool with_shop);

}  // namespace cctl::opsim
